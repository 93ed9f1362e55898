//go:build unix && !linux

package wire

import (
	"net"

	"github.com/kalda/kalda/internal/transport"
)

func sendBytes(fd int, b []byte, _ bool) (int, error) { return transport.WriteNonBlocking(fd, b) }

func (c *Conn) sendFile(f FileRange) error { return c.sendFileByCopy(f, 0) }

func (c *Conn) sendfileUntilBlocked(int) bool { return true }

func limitUnsentBytes(*net.TCPConn) {}
