//go:build unix

package wire

import (
	"cmp"
	"errors"
	"io"
	"net"
	"syscall"

	"github.com/kalda/kalda/internal/transport"
)

// ioState holds the arguments and results of the callbacks that are passed to syscall.RawConn. The callbacks
// are created once for each connection, so that no read or write allocates.
type ioState struct {
	onRead, onWrite func(fd uintptr) bool
	into            *reader // whose buffer onRead fills
	bytesRead       int
	err             error
	unwritten       []byte    // the bytes that are left to write
	moreFollows     bool      // another write follows at once, so the kernel should not send a short packet
	keepPolling     bool      // sending file may block on the disk; see platform.KeepPolling
	file            FileRange // if set, onWrite sends this instead of unwritten
	fileOffset      int       // how much of file has been sent

	// tryWriteRaw has fields of its own, because other goroutines call it while the connection's goroutine may
	// be reading.
	onTryWrite func(fd uintptr) bool
	tryBuffers [3][]byte
	tryWritten int
}

// initIO enables I/O directly on the socket's file descriptor, if the socket has one.
func (s *stream) initIO() error {
	socket, ok := s.socket.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	s.raw = raw
	s.rawIO.onRead = s.onReadable
	s.rawIO.onWrite = s.onWritable
	s.rawIO.onTryWrite = s.writeOnce
	return nil
}

// readRaw reads the bytes that have arrived into in.space. If there are none, it waits for them, and holds a
// buffer meanwhile only if that contains a partial frame.
func (s *stream) readRaw(in *reader) (int, error) {
	s.rawIO.into, s.rawIO.bytesRead, s.rawIO.err = in, 0, nil
	if err := s.raw.Read(s.rawIO.onRead); err != nil {
		return 0, err
	}
	return s.rawIO.bytesRead, s.rawIO.err
}

// onReadable is the callback of RawConn.Read. It returns false to be called again when the socket is
// readable.
func (s *stream) onReadable(fd uintptr) bool {
	in := s.rawIO.into
	for {
		b := in.space()
		n, err := s.readAvailable(int(fd), b)
		switch {
		case n > 0:
			in.adaptSize(n, len(b))
			s.rawIO.bytesRead = n
			return true
		case n == 0:
			s.rawIO.err = io.EOF
			return true
		case errors.Is(err, syscall.EAGAIN):
			in.trim()
			return false
		case !errors.Is(err, syscall.EINTR):
			s.rawIO.err = err
			return true
		}
	}
}

func (s *stream) readAvailable(fd int, b []byte) (int, error) {
	if s.tls != nil {
		return s.tls.readAvailable(fd, b, transport.ReadNonBlocking)
	}
	return transport.ReadNonBlocking(fd, b)
}

// writeRaw writes all of b.
func (s *stream) writeRaw(b []byte, more bool) error {
	s.rawIO.unwritten, s.rawIO.moreFollows, s.rawIO.file, s.rawIO.err = b, more, nil, nil
	err := s.raw.Write(s.rawIO.onWrite)
	s.rawIO.unwritten = nil
	if err != nil {
		return err
	}
	return s.rawIO.err
}

// onWritable is the callback of RawConn.Write. It returns false to be called again when the socket is
// writable.
func (s *stream) onWritable(fd uintptr) bool {
	if s.rawIO.file != nil {
		return s.sendfileUntilBlocked(int(fd))
	}
	for len(s.rawIO.unwritten) > 0 {
		n, err := sendBytes(int(fd), s.rawIO.unwritten, s.rawIO.moreFollows)
		switch {
		case n > 0:
			s.rawIO.unwritten = s.rawIO.unwritten[n:]
		case errors.Is(err, syscall.EAGAIN):
			s.recordActivity()
			return false
		case !errors.Is(err, syscall.EINTR):
			s.rawIO.err = err
			return true
		}
	}
	return true
}

// tryWriteRaw is tryWrite without TLS. It writes nothing if the socket has no file descriptor.
func (s *stream) tryWriteRaw(first, second, third []byte) int {
	if s.raw == nil {
		return 0
	}
	s.rawIO.tryBuffers, s.rawIO.tryWritten = [3][]byte{first, second, third}, 0
	_ = s.raw.Write(s.rawIO.onTryWrite) // After an error, the blocking write that follows fails too.
	s.rawIO.tryBuffers = [3][]byte{}
	return s.rawIO.tryWritten
}

// writeOnce is the callback of RawConn.Write for tryWriteRaw. It always returns true, so that RawConn.Write
// never waits for the socket.
func (s *stream) writeOnce(fd uintptr) bool {
	n, _ := transport.WritevNonBlocking(int(fd), &s.rawIO.tryBuffers)
	s.rawIO.tryWritten = max(n, 0)
	return true
}

// configureListener sets those of the two sizes that are positive. A second call of listen changes the
// backlog. Accepted sockets inherit the receive buffer, which must be set before their handshake.
func configureListener(l *net.TCPListener, backlog, receiveBuffer int) error {
	raw, err := l.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(fd uintptr) {
		if backlog > 0 {
			err = syscall.Listen(int(fd), backlog)
		}
		if err == nil && receiveBuffer > 0 {
			err = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, receiveBuffer)
		}
	})
	return cmp.Or(controlErr, err)
}
