package wire

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kalda/kalda/internal/transport"
)

// stream moves a connection's bytes, through TLS if the listener has it, and records when it last did. This
// file has the I/O that works on any net.Conn. A socket with a file descriptor takes the faster paths in
// socket_unix.go and socket_linux.go instead, and tls.go has the encryption.
//
// Invariant: only the connection's goroutine reads, and one goroutine writes at a time. The writer is the
// pipeline's sender while there are deferred replies, and otherwise the goroutine to which the replier
// belongs. Any goroutine may stop or interrupt the stream, and record or read its activity.
type stream struct {
	srv      *Server // for its clock and its configuration
	socket   net.Conn
	raw      syscall.RawConn         // nil if the socket has no file descriptor
	rawIO    ioState                 // the reads and writes that are in progress on raw
	tls      *tlsStream              // nil without TLS
	observer transport.ReplyObserver // the socket, if it is one

	// lastActivityMs is the uptimeMs when bytes last moved, a request was answered, or another wait that the
	// node caused ended.
	lastActivityMs     atomic.Int64
	readStopped        atomic.Bool // stopReading set a read deadline, so a timeout is final
	sendBufferEnlarged bool        // enlargeSendBuffer has made its one attempt
}

// errCannotSendfile means that the rest of a range of a file must be copied through memory.
var errCannotSendfile = errors.New("sendfile cannot be used")

func (s *stream) init(srv *Server, socket net.Conn) {
	s.srv, s.socket = srv, socket
	s.observer, _ = socket.(transport.ReplyObserver)
	s.recordActivity()
}

// close closes the socket, and ends TLS properly if that needs no waiting.
func (s *stream) close() {
	if s.tls != nil {
		s.closeTLS()
	}
	_ = s.socket.Close()
}

// recordActivity restarts the connection's idle time.
func (s *stream) recordActivity() { s.recordActivityAt(time.Now()) }

func (s *stream) recordActivityAt(t time.Time) { s.lastActivityMs.Store(s.srv.uptimeMs(t)) }

// idleTime returns the time from the last activity until now, which is a result of uptimeMs.
func (s *stream) idleTime(now int64) time.Duration {
	return time.Duration(now-s.lastActivityMs.Load()) * time.Millisecond
}

// read waits for bytes, and reads them into the slice that in.space returns.
func (s *stream) read(in *reader) (int, error) {
	if s.raw != nil {
		return s.readRaw(in)
	}
	if in.isEmpty() {
		// Read keeps its buffer while it blocks, so an idle connection switches to the smallest one.
		in.release()
	}
	source := s.socket
	if s.tls != nil {
		source = s.tls.conn
	}
	n, err := source.Read(in.space())
	if n > 0 {
		return n, nil
	}
	return 0, err
}

// writePlain writes all of b to a stream without TLS. more hints that another write follows at once.
func (s *stream) writePlain(b []byte, more bool) error {
	if s.raw != nil {
		return s.writeRaw(b, more)
	}
	return s.writeToNetConn(b)
}

// tryWrite writes as much of first, second and third as the socket accepts without blocking, and returns the
// number of bytes written.
func (s *stream) tryWrite(first, second, third []byte) int {
	if s.tls != nil {
		return s.tryWriteTLS(first, second, third)
	}
	return s.tryWriteRaw(first, second, third)
}

// writeFromOtherGoroutine writes all of b, for a goroutine other than the connection's. It avoids writeRaw,
// which uses fields of rawIO that a read in progress also uses.
func (s *stream) writeFromOtherGoroutine(b []byte) error {
	if s.tls != nil {
		return s.writeTLS(b, false, smallPieceBytes)
	}
	return s.writeToNetConn(b)
}

// writeToNetConn writes all of b with net.Conn.Write. It writes in pieces, so that the deadline checker sees
// a slow reader of a long reply make progress.
func (s *stream) writeToNetConn(b []byte) error {
	for len(b) > 0 {
		n, err := s.socket.Write(b[:min(len(b), maxShortReplyBytes)])
		if err != nil {
			return err
		}
		b = b[n:]
		s.recordActivity()
	}
	return nil
}

func (s *stream) observeReply(key int16) {
	if s.observer != nil {
		s.observer.ObserveReply(int32(key))
	}
}

// halfCloser is a connection whose directions close separately, as those of TCP do.
type halfCloser interface {
	CloseRead() error
	CloseWrite() error
}

// stopReading ends the current read and all later ones. Replies can still be written.
func (s *stream) stopReading() {
	if half, ok := s.socket.(halfCloser); ok {
		_ = half.CloseRead()
		return
	}
	s.readStopped.Store(true)
	s.interruptRead()
}

// interruptRead makes the current or next read time out. See wasInterrupted.
func (s *stream) interruptRead() { _ = s.socket.SetReadDeadline(time.Unix(1, 0)) }

// wasInterrupted reports whether a read failed only because of interruptRead, so that the connection can read
// again. It clears the deadline that interruptRead has set.
func (s *stream) wasInterrupted(err error) bool {
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	_ = s.socket.SetReadDeadline(time.Time{})
	return !s.readStopped.Load()
}

// stopWriting makes the current write and all later ones fail.
func (s *stream) stopWriting() {
	if half, ok := s.socket.(halfCloser); ok {
		_ = half.CloseWrite()
		return
	}
	_ = s.socket.SetWriteDeadline(time.Unix(1, 0))
}

func addrPort(addr net.Addr) netip.AddrPort { return addr.(*net.TCPAddr).AddrPort() }
