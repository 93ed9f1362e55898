package security

import (
	"errors"
	"io"
	"net"
	"syscall"
)

// PeekConn is a connection whose first bytes can be examined without consuming them.
type PeekConn struct {
	net.Conn
	Buffered []byte // already read from Conn; Read returns these first
}

// Peek returns the next n bytes.
func (c *PeekConn) Peek(n int) (_ []byte, err error) {
	if missing := n - len(c.Buffered); missing > 0 {
		more := make([]byte, missing)
		missing, err = io.ReadFull(c.Conn, more)
		c.Buffered = append(c.Buffered, more[:missing]...)
	}
	return c.Buffered[:min(n, len(c.Buffered))], err
}

func (c *PeekConn) Read(b []byte) (int, error) {
	if len(c.Buffered) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.Buffered)
	c.Buffered = c.Buffered[n:]
	return n, nil
}

// CloseWrite shuts down the sending side, if the connection can.
func (c *PeekConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return net.ErrClosed
}

// SyscallConn returns the descriptor of a plaintext socket. It is for writes: reads would skip Buffered.
func (c *PeekConn) SyscallConn() (syscall.RawConn, error) {
	if socket, ok := c.Conn.(syscall.Conn); ok {
		return socket.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}
