//go:build unix && !linux

package wire

import (
	"net"

	"github.com/kalda/kalda/internal/transport"
)

// This file is the counterpart of socket_linux.go for other Unix systems. It uses neither MSG_MORE, sendfile
// nor TCP_NOTSENT_LOWAT, so ranges of files are copied through memory.

func sendBytes(fd int, b []byte, _ bool) (int, error) { return transport.WriteNonBlocking(fd, b) }

func (c *Conn) sendFile(f FileRange) error { return c.sendFileByCopy(f, 0) }

// sendfileUntilBlocked has nothing to do, because sendFile never uses sendfile here. true means finished.
func (c *Conn) sendfileUntilBlocked(int) bool { return true }

func limitUnsentBytes(*net.TCPConn, int) {}

func raiseSendBuffer(*net.TCPConn, int) {}
