//go:build unix && (!linux || race)

package transport

import (
	"slices"
	"syscall"
)

// Race builds use this file on Linux too: the race detector sees the ordering that socket I/O creates only
// through syscall.Read and syscall.Write.

// ReadNonBlocking is read(2) on a non-blocking socket.
func ReadNonBlocking(fd int, b []byte) (int, error) { return syscall.Read(fd, b) }

// WriteNonBlocking is write(2) on a non-blocking socket.
func WriteNonBlocking(fd int, b []byte) (int, error) { return syscall.Write(fd, b) }

// WritevNonBlocking writes three buffers to a non-blocking socket with one call.
func WritevNonBlocking(fd int, b *[3][]byte) (int, error) {
	return WriteNonBlocking(fd, slices.Concat(b[:]...))
}
