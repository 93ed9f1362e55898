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
	bytesRead       int
	err             error
	unwritten       []byte    // the bytes that are left to write
	moreFollows     bool      // another write follows at once, so the kernel should not send a short packet
	file            FileRange // if set, onWrite sends this instead of unwritten
	fileOffset      int       // how much of file has been sent

	// tryWriteRaw has fields of its own, because other goroutines call it while the connection's goroutine may
	// be reading.
	onTryWrite func(fd uintptr) bool
	tryBuffers [3][]byte
	tryWritten int
}

// initIO enables I/O directly on the socket's file descriptor, if the socket has one.
func (c *Conn) initIO() error {
	socket, ok := c.socket.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	c.raw = raw
	c.rawIO.onRead = c.onReadable
	c.rawIO.onWrite = c.onWritable
	c.rawIO.onTryWrite = c.writeOnce
	return nil
}

// readRaw reads the bytes that have arrived into reader.space. If there are none, it waits for them, and holds a
// buffer meanwhile only if that contains a partial frame.
func (c *Conn) readRaw() (int, error) {
	c.rawIO.bytesRead, c.rawIO.err = 0, nil
	if err := c.raw.Read(c.rawIO.onRead); err != nil {
		return 0, err
	}
	return c.rawIO.bytesRead, c.rawIO.err
}

// onReadable is the callback of RawConn.Read. It returns false to be called again when the socket is
// readable.
func (c *Conn) onReadable(fd uintptr) bool {
	for {
		b := c.reader.space()
		n, err := c.readAvailable(int(fd), b)
		switch {
		case n > 0:
			c.reader.adaptSize(n, len(b))
			c.rawIO.bytesRead = n
			return true
		case n == 0:
			c.rawIO.err = io.EOF
			return true
		case errors.Is(err, syscall.EAGAIN):
			c.reader.trim()
			return false
		case !errors.Is(err, syscall.EINTR):
			c.rawIO.err = err
			return true
		}
	}
}

func (c *Conn) readAvailable(fd int, b []byte) (int, error) {
	if c.tls != nil {
		return c.tls.readAvailable(fd, b, transport.ReadNonBlocking)
	}
	return transport.ReadNonBlocking(fd, b)
}

// writeRaw writes all of b.
func (c *Conn) writeRaw(b []byte, more bool) error {
	c.rawIO.unwritten, c.rawIO.moreFollows, c.rawIO.file, c.rawIO.err = b, more, nil, nil
	err := c.raw.Write(c.rawIO.onWrite)
	c.rawIO.unwritten = nil
	if err != nil {
		return err
	}
	return c.rawIO.err
}

// onWritable is the callback of RawConn.Write. It returns false to be called again when the socket is
// writable.
func (c *Conn) onWritable(fd uintptr) bool {
	if c.rawIO.file != nil {
		return c.sendfileUntilBlocked(int(fd))
	}
	for len(c.rawIO.unwritten) > 0 {
		n, err := sendBytes(int(fd), c.rawIO.unwritten, c.rawIO.moreFollows)
		switch {
		case n > 0:
			c.rawIO.unwritten = c.rawIO.unwritten[n:]
		case errors.Is(err, syscall.EAGAIN):
			c.recordActivity()
			return false
		case !errors.Is(err, syscall.EINTR):
			c.rawIO.err = err
			return true
		}
	}
	return true
}

// tryWriteRaw is tryWrite without TLS. It writes nothing if the socket has no file descriptor.
func (c *Conn) tryWriteRaw(first, second, third []byte) int {
	if c.raw == nil {
		return 0
	}
	c.rawIO.tryBuffers, c.rawIO.tryWritten = [3][]byte{first, second, third}, 0
	_ = c.raw.Write(c.rawIO.onTryWrite) // After an error, the blocking write that follows fails too.
	c.rawIO.tryBuffers = [3][]byte{}
	return c.rawIO.tryWritten
}

// writeOnce is the callback of RawConn.Write for tryWriteRaw. It always returns true, so that RawConn.Write
// never waits for the socket.
func (c *Conn) writeOnce(fd uintptr) bool {
	n, _ := transport.WritevNonBlocking(int(fd), &c.rawIO.tryBuffers)
	c.rawIO.tryWritten = max(n, 0)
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
