//go:build !unix

package zabnet

import "net"

func nonBlockingWriter(net.Conn) func([]byte) int { return nil }
