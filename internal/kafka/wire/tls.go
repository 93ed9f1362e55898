package wire

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/kalda/kalda/internal/security/tlsinfo"
)

// crypto/tls blocks in Read while it holds the caller's buffer, and makes one system call for each TLS record
// of 16 KiB that it writes. To avoid both, crypto/tls is given a tlsTransport in place of the socket. After
// the handshake, the reads of tlsTransport return EAGAIN instead of blocking, and written TLS records collect
// in a pooled buffer. A TLS connection thus keeps three properties of a plaintext connection: it holds no
// request buffer while idle, it sends many TLS records in one write, and the goroutine that produces a reply
// can send that reply. In this file, "record" always means a TLS record.

var errNotTLS = errors.New("the client does not use TLS, which this listener requires; check its security.protocol")

// tlsStream is the TLS layer of a connection.
type tlsStream struct {
	conn      *tls.Conn
	transport tlsTransport
	err       error // returned by the next read, after the bytes that preceded it are handled

	// These belong to whichever goroutine is currently writing replies to the connection.
	unsent ciphertext // taken from transport, but not yet accepted by the kernel
	// alreadyEncrypted is the number of bytes at the start of the next write that tryWriteTLS has encrypted but
	// could not send completely.
	alreadyEncrypted int
}

// ciphertext holds encrypted TLS records in a pooled buffer.
type ciphertext struct {
	buf   *buffer
	bytes []byte
}

// grow makes room for n more bytes.
func (r *ciphertext) grow(n int) {
	if size := len(r.bytes) + n; size > cap(r.bytes) {
		buf := newBuffer(size)
		grown := ciphertext{buf, append(buf.b[:0], r.bytes...)}
		r.free()
		*r = grown
	}
}

func (r *ciphertext) free() {
	if r.buf != nil {
		r.buf.free()
	}
	*r = ciphertext{}
}

// tlsTransport is the net.Conn that crypto/tls reads from and writes to.
type tlsTransport struct {
	net.Conn
	established   bool // false during the handshake, which uses Conn directly
	serverReplied bool // the server has sent a handshake message

	readNonBlocking func(fd int, b []byte) (int, error) // nil without a descriptor, and then reads block
	fd              int
	drained         bool // the last read emptied the socket
	hasPlaintext    bool // readAvailable already has bytes to return, so it will not wait for more

	// mu guards encrypted. The reading goroutine writes too, when crypto/tls answers a KeyUpdate message of TLS
	// 1.3.
	mu        sync.Mutex
	encrypted ciphertext
}

// Read implements net.Conn. crypto/tls resumes after a temporary error such as EAGAIN.
func (s *tlsTransport) Read(b []byte) (int, error) {
	if s.readNonBlocking == nil {
		return s.Conn.Read(b)
	}
	if s.drained && s.hasPlaintext {
		return 0, syscall.EAGAIN
	}
	n, err := s.readNonBlocking(s.fd, b)
	s.drained = n < len(b)
	if n == 0 {
		err = io.EOF
	}
	return max(n, 0), err
}

// Write implements net.Conn.
func (s *tlsTransport) Write(b []byte) (int, error) {
	if !s.established {
		s.serverReplied = true
		return s.Conn.Write(b)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.encrypted.bytes)+len(b) > largeBufferBytes {
		return 0, errors.New("too many TLS records are waiting to be sent")
	}
	s.encrypted.grow(len(b))
	s.encrypted.bytes = append(s.encrypted.bytes, b...)
	return len(b), nil
}

// reserve makes room for the records of n bytes of plaintext, so that the buffer need not grow while they
// collect.
func (s *tlsTransport) reserve(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.encrypted.grow(n + n/64)
}

// SetWriteDeadline implements net.Conn. It does nothing, because tls.Conn.CloseWrite sets a deadline that
// would make later writes to the socket fail.
func (*tlsTransport) SetWriteDeadline(time.Time) error { return nil }

func (s *tlsTransport) takeEncrypted() (r ciphertext) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, s.encrypted = s.encrypted, ciphertext{}
	return r
}

// requireTLS makes a new stream encrypted. It can be used once handshakeTLS has succeeded.
func (s *stream) requireTLS() { s.tls = new(tlsStream) }

func (s *stream) usesTLS() bool { return s.tls != nil }

// handshakeTLS runs the TLS handshake. Security.AuthTimeout bounds its duration.
func (s *stream) handshakeTLS(config *tls.Config) error {
	t := s.tls
	t.transport.Conn = s.socket
	t.conn = tls.Server(&t.transport, config)
	err := t.conn.HandshakeContext(context.Background())
	if header, ok := errors.AsType[tls.RecordHeaderError](err); ok && header.Conn != nil {
		_, _ = s.socket.Write([]byte(tlsinfo.MismatchAlert))
		return errNotTLS
	}
	t.transport.established = err == nil
	return tlsinfo.ExplainCertificate(err)
}

// readAvailable decrypts the bytes that have arrived into b, without blocking. It reads the socket with
// readNonBlocking, and its results follow read(2): 0 at the end of the stream, and -1 with an error.
func (t *tlsStream) readAvailable(
	fd int, b []byte, readNonBlocking func(int, []byte) (int, error),
) (int, error) {
	t.transport.readNonBlocking, t.transport.fd, t.transport.drained = readNonBlocking, fd, false
	total, err := 0, t.err
	for total < len(b) && err == nil {
		var n int
		t.transport.hasPlaintext = total > 0
		n, err = t.conn.Read(b[total:])
		total += n
	}
	if !errors.Is(err, syscall.EAGAIN) && !errors.Is(err, syscall.EINTR) {
		t.err = err
	}
	if total > 0 || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return total, nil
	}
	return -1, err
}

// encrypt encrypts b into the transport's buffer. It skips the leading bytes that an incomplete tryWriteTLS
// has already encrypted.
func (t *tlsStream) encrypt(b []byte) error {
	skip := min(t.alreadyEncrypted, len(b))
	t.alreadyEncrypted -= skip
	if skip == len(b) {
		return nil
	}
	t.transport.reserve(len(b) - skip)
	_, err := t.conn.Write(b[skip:])
	return err
}

// writeTLS is writePlain for a TLS connection. It encrypts and sends pieceSize bytes at a time.
func (s *stream) writeTLS(b []byte, more bool, pieceSize int) error {
	if more && len(b) <= smallBufferBytes { // b is sent together with the file range after it.
		return s.tls.encrypt(b)
	}
	for piece := range slices.Chunk(b, max(pieceSize, 1)) {
		if err := s.tls.encrypt(piece); err != nil {
			return err
		}
		if err := s.sendTLSRecords(); err != nil {
			return err
		}
	}
	return nil
}

// tryWriteTLS is tryWrite for a TLS connection. Encryption cannot be undone, so it reports either all bytes
// as written or none. After it has reported none, the next write must begin with the same bytes.
func (s *stream) tryWriteTLS(pieces ...[]byte) int {
	size := 0
	for _, b := range pieces {
		size += len(b)
	}
	if s.raw == nil || size > maxShortReplyBytes {
		return 0
	}
	for _, b := range pieces {
		if s.tls.encrypt(b) != nil {
			return 0 // The next write fails in the same way.
		}
	}
	if !s.trySendTLSRecords() {
		s.tls.alreadyEncrypted = size
		return 0
	}
	return size
}

// trySendTLSRecords writes as many encrypted records as the socket accepts without blocking, and reports
// whether that was all of them.
func (s *stream) trySendTLSRecords() bool {
	for r := &s.tls.unsent; ; r.free() {
		if r.buf == nil {
			*r = s.tls.transport.takeEncrypted()
			if r.buf == nil {
				return true
			}
		}
		r.bytes = r.bytes[s.tryWriteRaw(nil, nil, r.bytes):]
		if len(r.bytes) > 0 {
			return false
		}
	}
}

func (s *stream) sendTLSRecords() error {
	for !s.trySendTLSRecords() {
		if err := s.writeToNetConn(s.tls.unsent.bytes); err != nil {
			return err
		}
		s.tls.unsent.free()
	}
	s.recordActivity()
	return nil
}

// closeTLS sends close_notify if the socket accepts it without blocking.
func (s *stream) closeTLS() {
	if s.tls.transport.established && s.tls.unsent.buf == nil && s.tls.conn.CloseWrite() == nil {
		s.trySendTLSRecords()
	}
	s.tls.unsent.free()
}
