//go:build unix && !linux

package wire

import (
	"net"

	"github.com/kalda/kalda/internal/transport"
)

// This file is the counterpart of socket_linux.go for other Unix systems. It uses neither MSG_MORE, sendfile
// nor TCP_NOTSENT_LOWAT, so ranges of files are copied through memory.

func sendBytes(fd int, b []byte, _ bool) (int, error) { return transport.WriteNonBlocking(fd, b) }

func (s *stream) sendFile(FileRange, bool) (int, error) { return 0, errCannotSendfile }

// sendfileUntilBlocked has nothing to do, because sendFile never uses sendfile here. true means finished.
func (s *stream) sendfileUntilBlocked(int) bool { return true }

func limitUnsentBytes(*net.TCPConn, int) {}

func raiseSendBuffer(*net.TCPConn, int) {}
