//go:build unix

package wire

import (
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
	n               int
	err             error
	b               []byte    // the bytes that are left to write
	more            bool      // another write follows at once, so the kernel should not send a short packet
	file            FileRange // if set, onWrite sends this instead of unwritten
	off             int       // how much of file has been sent

	// tryWriteRaw has fields of its own, because other goroutines call it while the connection's goroutine may
	// be reading.
	onTry func(fd uintptr) bool
	try   [3][]byte
	tried int
}

func (c *Conn) initIO() error {
	socket, ok := c.nc.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	c.raw = raw
	c.io.onRead = c.readReady
	c.io.onWrite = c.writeReady
	c.io.onTry = c.tryReady
	return nil
}

// readRaw reads the bytes that have arrived into readSpace. If there are none, it waits for them, and holds a
// buffer meanwhile only if that contains a partial frame.
func (c *Conn) readRaw() (int, error) {
	c.io.n, c.io.err = 0, nil
	if err := c.raw.Read(c.io.onRead); err != nil {
		return 0, err
	}
	return c.io.n, c.io.err
}

// onReadable is the callback of RawConn.Read. It returns false to be called again when the socket is
// readable.
func (c *Conn) readReady(fd uintptr) bool {
	for {
		b := c.readSpace()
		n, err := c.readAvailable(int(fd), b)
		switch {
		case n > 0:
			c.adaptReadSize(n, len(b))
			c.io.n = n
			return true
		case n == 0:
			c.io.err = io.EOF
			return true
		case errors.Is(err, syscall.EAGAIN):
			c.trimReadBuffer()
			return false
		case !errors.Is(err, syscall.EINTR):
			c.io.err = err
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
	c.io.b, c.io.more, c.io.file, c.io.err = b, more, nil, nil
	err := c.raw.Write(c.io.onWrite)
	c.io.b = nil
	if err != nil {
		return err
	}
	return c.io.err
}

// onWritable is the callback of RawConn.Write. It returns false to be called again when the socket is
// writable.
func (c *Conn) writeReady(fd uintptr) bool {
	if c.io.file != nil {
		return c.sendReady(int(fd))
	}
	for len(c.io.b) > 0 {
		n, err := sendBytes(int(fd), c.io.b, c.io.more)
		switch {
		case n > 0:
			c.io.b = c.io.b[n:]
		case errors.Is(err, syscall.EAGAIN):
			c.recordActivity()
			return false
		case !errors.Is(err, syscall.EINTR):
			c.io.err = err
			return true
		}
	}
	return true
}

// tryWriteRaw is tryWrite without TLS. It writes nothing if the socket has no file descriptor.
func (c *Conn) tryWriteRaw(a, b, z []byte) int {
	if c.raw == nil {
		return 0
	}
	c.io.try, c.io.tried = [3][]byte{a, b, z}, 0
	_ = c.raw.Write(c.io.onTry) // After an error, the blocking write that follows fails too.
	c.io.try = [3][]byte{}
	return c.io.tried
}

func (c *Conn) tryReady(fd uintptr) bool {
	n, _ := transport.WritevNonBlocking(int(fd), &c.io.try)
	c.io.tried = max(n, 0)
	return true
}

// setBacklog changes a listening socket's backlog, which the net package takes from the OS.
func setBacklog(l *net.TCPListener, n int) error {
	raw, err := l.SyscallConn()
	if err != nil {
		return err
	}
	var lerr error
	if err := raw.Control(func(fd uintptr) { lerr = syscall.Listen(int(fd), n) }); err != nil {
		return err
	}
	return lerr
}

// setReceiveBuffer sets a socket's receive buffer.
func setReceiveBuffer(raw syscall.RawConn, n int) error {
	var serr error
	if err := raw.Control(func(fd uintptr) {
		serr = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, n)
	}); err != nil {
		return err
	}
	return serr
}
