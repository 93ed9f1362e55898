package embed

import (
	"context"
	"net"

	"github.com/kalda/kalda/internal/transport"
)

// reservePort finds a free loopback port and keeps it for the cluster, also while its node is stopped.
//
// What holds the port is an open connection whose listener has been closed. The system then gives the port to
// nobody who asks for a free one, but lets the node listen on it, and refuses connections while the node does
// not.
func (c *Cluster) reservePort(ctx context.Context) (int, error) {
	listener, err := transport.OS().Listen("127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer func() { _ = listener.Close() }()
	dialed, err := transport.OS().Dial(ctx, listener.Addr().String())
	if err != nil {
		return 0, err
	}
	// Without lingering, the ports are free at once after Close instead of a minute later.
	_ = dialed.(*net.TCPConn).SetLinger(0)
	c.resources = append(c.resources, dialed)
	for {
		accepted, err := listener.Accept()
		if err != nil {
			return 0, err
		}
		if accepted.RemoteAddr().String() == dialed.LocalAddr().String() {
			c.resources = append(c.resources, accepted)
			return listener.Addr().(*net.TCPAddr).Port, nil
		}
		accepted.Close() // A client of the port's previous owner.
	}
}
