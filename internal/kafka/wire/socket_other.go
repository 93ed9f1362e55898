//go:build !unix

package wire

import (
	"errors"
	"net"
)

// This file has stubs for systems other than Unix. stream.raw stays nil there, so all I/O uses net.Conn
// (see socket.go), and ranges of files are copied through memory.

type ioState struct{}

func (s *stream) initIO() error { return nil }

func (s *stream) readRaw(*reader) (int, error) { return 0, errors.ErrUnsupported }

func (s *stream) writeRaw([]byte, bool) error { return errors.ErrUnsupported }

func (s *stream) tryWriteRaw(_, _, _ []byte) int { return 0 }

func (s *stream) sendFile(FileRange, bool) (int, error) { return 0, errCannotSendfile }

// configureListener leaves the backlog to the operating system.
func configureListener(_ *net.TCPListener, _, receiveBuffer int) error {
	if receiveBuffer > 0 {
		return errors.ErrUnsupported
	}
	return nil
}

func limitUnsentBytes(*net.TCPConn, int) {}

func raiseSendBuffer(*net.TCPConn, int) {}
