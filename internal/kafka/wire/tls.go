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

// crypto/tls blocks in Read while it holds the caller's buffer, and makes one system call for each record of
// 16 KiB that it writes. After the handshake, tlsTransport therefore stands between it and the socket: reads
// fail instead of blocking, and written records collect in a pooled buffer. A TLS connection thus keeps three
// properties of a plaintext one. It holds no request buffer while idle, it sends many records in one write,
// and the goroutine that produces a reply can send it.

var errNotTLS = errors.New("the client does not use TLS, which this listener requires; check its security.protocol")

// tlsStream is the TLS layer of a connection.
type tlsStream struct {
	conn   *tls.Conn
	socket recordSocket
	err    error // returned by the next read, after the bytes that preceded it are handled

	// These belong to whichever goroutine has the right to write.
	unsent     records // taken from transport, but not yet accepted by the kernel
	sealedSize int     // leading bytes of the next write that are encrypted; see tryWriteTLS
}

// records holds encrypted TLS records in a pooled buffer.
type records struct {
	buf   *buffer
	bytes []byte
}

// grow makes room for n more bytes.
func (r *records) grow(n int) {
	if size := len(r.bytes) + n; size > cap(r.bytes) {
		buf := newBuffer(size)
		grown := records{buf, append(buf.b[:0], r.bytes...)}
		r.free()
		*r = grown
	}
}

func (r *records) free() {
	if r.buf != nil {
		r.buf.free()
	}
	*r = records{}
}

// recordSocket is the net.Conn that crypto/tls reads from and writes to.
type recordSocket struct {
	net.Conn
	established bool // false during the handshake, which uses Conn directly
	answered    bool // the server has sent a handshake message

	readNow func(fd int, b []byte) (int, error) // nil without a descriptor, and then reads block
	fd      int
	drained bool // the last read emptied the socket
	hasData bool // the caller already has bytes to return, so it will not wait for more

	// mu guards encrypted. The reading goroutine writes too, when it answers a KeyUpdate.
	mu     sync.Mutex
	sealed records
}

// Read implements net.Conn. crypto/tls resumes after a temporary error such as EAGAIN.
func (s *recordSocket) Read(b []byte) (int, error) {
	if s.readNow == nil {
		return s.Conn.Read(b)
	}
	if s.drained && s.hasData {
		return 0, syscall.EAGAIN
	}
	n, err := s.readNow(s.fd, b)
	s.drained = n < len(b)
	if n == 0 {
		err = io.EOF
	}
	return max(n, 0), err
}

// Write implements net.Conn.
func (s *recordSocket) Write(b []byte) (int, error) {
	if !s.established {
		s.answered = true
		return s.Conn.Write(b)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sealed.bytes)+len(b) > busyBuffer {
		return 0, errors.New("too many TLS records are waiting to be sent")
	}
	s.sealed.grow(len(b))
	s.sealed.bytes = append(s.sealed.bytes, b...)
	return len(b), nil
}

// expect makes room for the records of n bytes of plaintext, so that the buffer need not grow while they
// collect.
func (s *recordSocket) expect(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sealed.grow(n + n/64)
}

// SetWriteDeadline implements net.Conn. It does nothing, because tls.Conn.CloseWrite sets a deadline that
// would make later writes to the socket fail.
func (*recordSocket) SetWriteDeadline(time.Time) error { return nil }

func (s *recordSocket) take() (r records) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, s.sealed = s.sealed, records{}
	return r
}

// handshakeTLS runs the TLS handshake. Security.Timeout bounds its duration.
func (c *Conn) handshakeTLS() error {
	t := c.tls
	t.socket.Conn = c.nc
	t.conn = tls.Server(&t.socket, c.security.TLS)
	err := t.conn.HandshakeContext(context.Background())
	if header, ok := errors.AsType[tls.RecordHeaderError](err); ok && header.Conn != nil {
		_, _ = c.nc.Write([]byte(tlsinfo.MismatchAlert))
		return errNotTLS
	}
	t.socket.established = err == nil
	return tlsinfo.ExplainCertificate(err)
}

// readAvailable decrypts the bytes that have arrived into b, without blocking. It reads the socket with
// readNonBlocking, and its results follow read(2): 0 at the end of the stream, and -1 with an error.
func (t *tlsStream) readAvailable(fd int, b []byte, readNow func(int, []byte) (int, error)) (int, error) {
	t.socket.readNow, t.socket.fd, t.socket.drained = readNow, fd, false
	total, err := 0, t.err
	for total < len(b) && err == nil {
		var n int
		t.socket.hasData = total > 0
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

// seal encrypts b into the transport's buffer. It skips the leading bytes that an incomplete tryWriteTLS has
// already encrypted.
func (t *tlsStream) seal(b []byte) error {
	skip := min(t.sealedSize, len(b))
	if t.sealedSize -= skip; skip == len(b) {
		return nil
	}
	t.socket.expect(len(b) - skip)
	_, err := t.conn.Write(b[skip:])
	return err
}

// writeTLS is write for a TLS connection. It encrypts and sends pieceSize bytes at a time.
func (c *Conn) writeTLS(b []byte, more bool, pieceSize int) error {
	if more && len(b) <= smallBuffer { // This header is sent together with the file range after it.
		return c.tls.seal(b)
	}
	for piece := range slices.Chunk(b, max(pieceSize, 1)) {
		if err := c.tls.seal(piece); err != nil {
			return err
		}
		if err := c.sendRecords(); err != nil {
			return err
		}
	}
	return nil
}

// tryWriteTLS is tryWrite for a TLS connection. Encryption cannot be undone, so it reports either all bytes
// as written or none. After it has reported none, the next write must begin with the same bytes.
func (c *Conn) tryWriteTLS(pieces ...[]byte) int {
	size := 0
	for _, b := range pieces {
		size += len(b)
	}
	if c.raw == nil || size > shortReply {
		return 0
	}
	for _, b := range pieces {
		if c.tls.seal(b) != nil {
			return 0 // The next write fails in the same way.
		}
	}
	if !c.trySendRecords() {
		c.tls.sealedSize = size
		return 0
	}
	return size
}

// trySendRecords writes as many encrypted records as the socket accepts without blocking, and reports whether
// that was all of them.
func (c *Conn) trySendRecords() bool {
	for r := &c.tls.unsent; ; r.free() {
		if r.buf == nil {
			if *r = c.tls.socket.take(); r.buf == nil {
				return true
			}
		}
		if r.bytes = r.bytes[c.tryWriteRaw(nil, nil, r.bytes):]; len(r.bytes) > 0 {
			return false
		}
	}
}

func (c *Conn) sendRecords() error {
	for !c.trySendRecords() {
		if err := c.writeConn(c.tls.unsent.bytes); err != nil {
			return err
		}
		c.tls.unsent.free()
	}
	c.recordActivity()
	return nil
}

// closeTLS sends close_notify if the socket accepts it without blocking.
func (c *Conn) closeTLS() {
	if c.tls.socket.established && c.tls.unsent.buf == nil && c.tls.conn.CloseWrite() == nil {
		c.trySendRecords()
	}
	c.tls.unsent.free()
}
