package transport

import (
	"context"
	"errors"
	"net"
)

// Reservation keeps a loopback port for a server that is not listening yet, or is stopped.
//
// What holds the port is an open connection whose listener has been closed. The system then gives the port to
// nobody who asks for a free one, but lets the server listen on it, and refuses connections while the server
// does not.
type Reservation struct {
	Port             int
	dialed, accepted net.Conn
}

// ReservePort finds a free loopback port and keeps it until Close.
func ReservePort(ctx context.Context) (*Reservation, error) {
	listener, err := OS().Listen("127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	defer func() { _ = listener.Close() }()
	dialed, err := OS().Dial(ctx, listener.Addr().String())
	if err != nil {
		return nil, err
	}
	// Without lingering, the ports are free at once after Close instead of a minute later.
	_ = dialed.(*net.TCPConn).SetLinger(0)
	for {
		accepted, err := listener.Accept()
		if err != nil {
			return nil, errors.Join(err, dialed.Close())
		}
		if accepted.RemoteAddr().String() == dialed.LocalAddr().String() {
			return &Reservation{Port: listener.Addr().(*net.TCPAddr).Port, dialed: dialed, accepted: accepted}, nil
		}
		accepted.Close() // A client of the port's previous owner.
	}
}

// Close releases the port.
func (r *Reservation) Close() error { return errors.Join(r.dialed.Close(), r.accepted.Close()) }
