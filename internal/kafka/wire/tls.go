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

// crypto/tls blocks in Read while it holds the caller's buffer, and makes a system call for each record of
// 16 KiB that it writes. So after the handshake it is kept away from the socket: its reads fail instead of
// blocking, and its records collect in a pooled buffer. That preserves what a plaintext connection has: no
// request buffer while idle, one write for many records, and replies sent by the goroutine that made them.

var errNotTLS = errors.New("the client does not use TLS, which this listener requires; check its security.protocol")

// tlsStream is the TLS layer of a connection.
type tlsStream struct {
	conn   *tls.Conn
	socket recordSocket
	err    error // ends the stream once the bytes before it are handled

	// These belong to whichever goroutine has the right to write.
	unsent     records // taken from socket, and not accepted by the kernel yet
	sealedSize int     // how much of the next write is in unsent already; see tryWriteTLS
}

// records is ciphertext in a pooled buffer.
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

// recordSocket is what crypto/tls takes for the network.
type recordSocket struct {
	net.Conn
	established bool // false during the handshake, which uses Conn directly
	answered    bool // the handshake got as far as a reply

	readNow func(fd int, b []byte) (int, error) // nil without a descriptor: reads block
	fd      int
	drained bool // the last read emptied the socket
	hasData bool // the reader has plaintext to return, and will not wait

	mu     sync.Mutex // the reader writes too, when it answers a KeyUpdate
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
		return 0, errors.New("too many TLS records wait to be sent")
	}
	s.sealed.grow(len(b))
	s.sealed.bytes = append(s.sealed.bytes, b...)
	return len(b), nil
}

// expect makes room for the records of n bytes of plaintext, so that they are not moved as they collect.
func (s *recordSocket) expect(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sealed.grow(n + n/64)
}

// SetWriteDeadline implements net.Conn. It keeps tls.Conn.CloseWrite from ending the socket's writes.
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

// readAvailable decrypts what has arrived into b. Its results are those of read(2), which it calls readNow
// for.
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

// seal encrypts b, except for what an incomplete tryWriteTLS has encrypted before.
func (t *tlsStream) seal(b []byte) error {
	skip := min(t.sealedSize, len(b))
	if t.sealedSize -= skip; skip == len(b) {
		return nil
	}
	t.socket.expect(len(b) - skip)
	_, err := t.conn.Write(b[skip:])
	return err
}

// writeTLS is write for a TLS connection. It encrypts pieceSize bytes between two writes.
func (c *Conn) writeTLS(b []byte, more bool, pieceSize int) error {
	if more && len(b) <= smallBuffer { // the header in front of a range of a file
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

// tryWriteTLS is tryWrite for a TLS connection. Encryption cannot be taken back, so it reports all or
// nothing, and after nothing the next write must begin with the same bytes.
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

// trySendRecords writes what the socket takes at once, and reports whether that was everything.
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

// closeTLS sends close_notify if the socket takes it at once.
func (c *Conn) closeTLS() {
	if c.tls.socket.established && c.tls.unsent.buf == nil && c.tls.conn.CloseWrite() == nil {
		c.trySendRecords()
	}
	c.tls.unsent.free()
}
