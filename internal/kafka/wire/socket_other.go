//go:build !unix

package wire

import (
	"errors"
	"net"
)

// This file has stubs for systems other than Unix. Conn.raw stays nil there, so all I/O uses net.Conn (see
// socket.go), and ranges of files are copied through memory.

type ioState struct{}

func (c *Conn) initIO() error { return nil }

func (c *Conn) readRaw() (int, error) { return 0, errors.ErrUnsupported }

func (c *Conn) writeRaw([]byte, bool) error { return errors.ErrUnsupported }

func (c *Conn) tryWriteRaw(_, _, _ []byte) int { return 0 }

func (c *Conn) sendFile(f FileRange) error { return c.sendFileByCopy(f, 0) }

// configureListener leaves the backlog to the operating system.
func configureListener(_ *net.TCPListener, _, receiveBuffer int) error {
	if receiveBuffer > 0 {
		return errors.ErrUnsupported
	}
	return nil
}

func limitUnsentBytes(*net.TCPConn, int) {}

func raiseSendBuffer(*net.TCPConn, int) {}
