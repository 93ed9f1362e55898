//go:build unix

package zabnet

import (
	"net"
	"syscall"

	"github.com/kalda/kalda/internal/transport"
)

// nonBlockingWriter returns a function that writes what the socket takes at once, or nil if the connection
// has no descriptor. Errors are left for the blocking write of the rest to find.
func nonBlockingWriter(nc net.Conn) func([]byte) int {
	withDescriptor, ok := nc.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := withDescriptor.SyscallConn()
	if err != nil {
		return nil
	}
	return func(b []byte) (n int) {
		_ = raw.Control(func(fd uintptr) {
			if written, err := transport.WriteNonBlocking(int(fd), b); err == nil {
				n = written
			}
		})
		return n
	}
}
