package zkclient

import (
	"context"
	"net"
	"time"

	"github.com/kalda/kalda/internal/transport"
)

// Supervisor decides how fast a session moves between servers. The default pace keeps the session alive; the
// holder of a lock has less time than that. The methods are called one at a time, and must neither block nor
// make requests.
type Supervisor interface {
	// ConnectTimeout returns the time for the next attempt: the lookup, the dial and the handshake together.
	ConnectTimeout() time.Duration
	// Connected is called after each handshake, before any request is sent.
	Connected(Connection)
	// Disconnected is called when a connection or an attempt has ended, before OnEvent hears of it. It returns
	// the pause before the next attempt.
	Disconnected(cause error) time.Duration
}

// Connection describes a connection on which the session was created or resumed.
type Connection struct {
	Server  string
	Began   time.Time     // The server has renewed the session no earlier than this.
	Timeout time.Duration // as negotiated
	Drop    func()        // moves the session to the next server, unless this connection has already ended
}

// dialWithin connects within timeout, and returns how much of it is left.
func (s *Session) dialWithin(
	timeout time.Duration, addr string, rotation *transport.Rotation,
) (net.Conn, time.Duration, error) {
	deadline := time.Now().Add(timeout)
	ctx, cancel := context.WithDeadline(s.ctx, deadline)
	defer cancel()
	ctx = transport.SpreadDials(transport.WithRotation(ctx, rotation))
	socket, err := s.cfg.Network.Dial(ctx, addr)
	return socket, time.Until(deadline), err
}
