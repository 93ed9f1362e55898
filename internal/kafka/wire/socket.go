package wire

import (
	"net"
	"net/netip"
	"time"
)

// This file has the I/O that works on any net.Conn. A connection with a file descriptor (Conn.raw) takes the
// faster paths in socket_unix.go and socket_linux.go instead.

// read waits for bytes and reads them into the slice that reader.space returns.
func (c *Conn) read() (int, error) {
	if c.raw != nil {
		return c.readRaw()
	}
	if c.reader.isEmpty() {
		// Read keeps its buffer while it blocks, so an idle connection switches to the smallest one.
		c.reader.release()
	}
	stream := c.socket
	if c.tls != nil {
		stream = c.tls.conn
	}
	n, err := stream.Read(c.reader.space())
	if n > 0 {
		return n, nil
	}
	return 0, err
}

// write writes all of b. more hints that another write follows at once.
func (c *Conn) write(b []byte, more bool) error {
	if c.tls != nil {
		return c.writeTLS(b, more, c.replier.pieceSize(len(b)))
	}
	if c.raw != nil {
		return c.writeRaw(b, more)
	}
	return c.writeToNetConn(b)
}

// tryWrite writes as much of first, second and third as the socket accepts without blocking, and returns the
// number of bytes written.
func (c *Conn) tryWrite(first, second, third []byte) int {
	if c.tls != nil {
		return c.tryWriteTLS(first, second, third)
	}
	return c.tryWriteRaw(first, second, third)
}

// writeFromOtherGoroutine is like write, for a goroutine other than the connection's. It avoids writeRaw,
// which uses fields of Conn.rawIO that a read in progress also uses.
func (c *Conn) writeFromOtherGoroutine(b []byte) error {
	if c.tls != nil {
		return c.writeTLS(b, false, smallPieceBytes)
	}
	return c.writeToNetConn(b)
}

// writeToNetConn writes all of b with net.Conn.Write. It writes in pieces, so that the deadline checker sees
// a slow reader of a long reply make progress.
func (c *Conn) writeToNetConn(b []byte) error {
	for len(b) > 0 {
		n, err := c.socket.Write(b[:min(len(b), maxShortReplyBytes)])
		if err != nil {
			return err
		}
		b = b[n:]
		c.recordActivity()
	}
	return nil
}

func (c *Conn) observeReply(key int16) {
	if c.observer != nil {
		c.observer.ObserveReply(int32(key))
	}
}

// halfCloser is a connection whose directions close separately, as those of TCP do.
type halfCloser interface {
	CloseRead() error
	CloseWrite() error
}

// stopReading ends the current read and all later ones. Replies can still be written.
func (c *Conn) stopReading() {
	if half, ok := c.socket.(halfCloser); ok {
		_ = half.CloseRead()
		return
	}
	c.readStopped.Store(true)
	c.interruptRead()
}

// interruptRead makes the current or next read time out. See wasInterrupted.
func (c *Conn) interruptRead() { _ = c.socket.SetReadDeadline(time.Unix(1, 0)) }

// stopWriting makes the current write and all later ones fail.
func (c *Conn) stopWriting() {
	if half, ok := c.socket.(halfCloser); ok {
		_ = half.CloseWrite()
		return
	}
	_ = c.socket.SetWriteDeadline(time.Unix(1, 0))
}

func addrPort(addr net.Addr) netip.AddrPort { return addr.(*net.TCPAddr).AddrPort() }
