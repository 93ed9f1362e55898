package transport

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
)

// maxRotatedNames bounds the names in an AddressRotator. Any further name keeps the order of its addresses.
const maxRotatedNames = 4096

// AddressRotator is a Network that gets past an address which accepts connections and answers nothing, as the
// kernel does for a paused process and a proxy does without a backend. It keeps a Rotation for each name, and
// abandons an address when the wait for a connection's first byte fails: the other end hangs up, a Read
// passes its deadline, or the connection is closed after the deadline of the Dial's context, as in a TLS
// handshake. Any other close says nothing about the address. The caller decides how long to wait, and dials
// again.
//
// It belongs below TLS, so that it sees an unanswered handshake. Connections to a name with one address are
// returned unwrapped.
type AddressRotator struct {
	Network
	// IgnoreHangUps is for protocols in which a healthy server may close a connection without a word.
	IgnoreHangUps bool

	mu    sync.Mutex
	names map[string]nameState // by "host:port"; only names that have had a silent connection
}

type nameState struct {
	rotation Rotation
	timeouts int // since the name last answered; connections that waited side by side count once
	untried  int // the name's addresses less timeouts
}

// NewAddressRotator returns an AddressRotator that dials through network.
func NewAddressRotator(network Network) *AddressRotator {
	return &AddressRotator{Network: network, names: map[string]nameState{}}
}

// Dial implements Network.
func (r *AddressRotator) Dial(ctx context.Context, addr string) (net.Conn, error) {
	state := r.state(addr)
	conn, err := r.Network.Dial(WithRotation(ctx, &state.rotation), addr)
	if err != nil || state.rotation.addresses < 2 {
		return conn, err
	}
	return &rotatingConn{Conn: conn, rotator: r, name: addr, dialed: state, dialErr: ctx.Err}, nil
}

// HasUntriedAddress reports whether addr's latest connection was silent, and one of its other addresses has
// yet to be tried.
func (r *AddressRotator) HasUntriedAddress(addr string) bool { return r.state(addr).untried > 0 }

func (r *AddressRotator) state(addr string) nameState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.names[addr]
}

func (r *AddressRotator) recordAnswer(c *rotatingConn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if state, known := r.names[c.name]; known {
		state.rotation.forget(c.dialed.rotation.latest)
		r.names[c.name] = nameState{rotation: state.rotation}
	}
}

func (r *AddressRotator) recordSilence(c *rotatingConn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	state, known := r.names[c.name]
	if !known && len(r.names) >= maxRotatedNames {
		return
	}
	state.rotation.abandon(c.dialed.rotation.latest)
	if state.timeouts <= c.dialed.timeouts {
		state.timeouts++
	}
	state.untried = c.dialed.rotation.addresses - state.timeouts
	r.names[c.name] = state
}

// rotatingConn tells its AddressRotator whether the first byte or a failure comes first.
type rotatingConn struct {
	net.Conn
	rotator  *AddressRotator
	name     string
	dialed   nameState    // as the Dial left it
	dialErr  func() error // of the Dial's context
	recorded atomic.Bool
}

func (c *rotatingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	switch {
	case c.recorded.Load():
	case n > 0 && !c.recorded.Swap(true):
		c.rotator.recordAnswer(c)
	case c.blamesAddress(err) && !c.recorded.Swap(true):
		c.rotator.recordSilence(c)
	}
	return n, err
}

func (c *rotatingConn) blamesAddress(readErr error) bool {
	if c.rotator.IgnoreHangUps {
		return errors.Is(readErr, os.ErrDeadlineExceeded)
	}
	return readErr != nil && !errors.Is(readErr, net.ErrClosed)
}

func (c *rotatingConn) Close() error {
	if !c.recorded.Swap(true) && errors.Is(c.dialErr(), context.DeadlineExceeded) {
		c.rotator.recordSilence(c)
	}
	return c.Conn.Close()
}

// CloseWrite shuts down the sending side, if the wrapped connection can.
func (c *rotatingConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// NetConn returns the wrapped connection, as the method of tls.Conn does.
func (c *rotatingConn) NetConn() net.Conn { return c.Conn }

// SyscallConn implements syscall.Conn, for writes that must not block.
func (c *rotatingConn) SyscallConn() (syscall.RawConn, error) {
	if socket, ok := c.Conn.(syscall.Conn); ok {
		return socket.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}
