package zabnet

import (
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/transport"
)

// Port accepts connections on addresses that a reconfiguration may change.
type Port struct {
	Network transport.Network
	Log     *slog.Logger
	Accept  func(net.Conn) // must not block

	mu        sync.Mutex
	listeners []listener
	closed    bool
	wg        sync.WaitGroup
}

// listener is a socket and the address that it was asked for.
type listener struct {
	net.Listener
	addr string
}

// Bind listens on these addresses instead of the present ones. Open connections stay. An address that cannot
// be bound is an error that does not affect the others, and the next call tries it again.
func (p *Port) Bind(addrs ...string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil
	}
	p.listeners = slices.DeleteFunc(p.listeners, func(l listener) bool {
		if slices.Contains(addrs, l.addr) {
			return false
		}
		_ = l.Close()
		return true
	})
	var errs []error
	for _, addr := range addrs {
		if slices.ContainsFunc(p.listeners, func(l listener) bool { return l.addr == addr }) {
			continue
		}
		ln, err := p.Network.Listen(addr)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		p.listeners = append(p.listeners, listener{ln, addr})
		p.wg.Go(func() { p.acceptLoop(ln) })
	}
	return errors.Join(errs...)
}

// Addr returns the first bound address, or nil.
func (p *Port) Addr() *net.TCPAddr {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.listeners) == 0 {
		return nil
	}
	return p.listeners[0].Addr().(*net.TCPAddr)
}

// Close stops listening. Accept is not called after it returns.
func (p *Port) Close() {
	p.mu.Lock()
	p.closed = true
	for _, ln := range p.listeners {
		_ = ln.Close()
	}
	p.mu.Unlock()
	p.wg.Wait()
}

func (p *Port) acceptLoop(ln net.Listener) {
	for {
		switch nc, err := ln.Accept(); {
		case err == nil:
			p.Accept(nc)
		case errors.Is(err, net.ErrClosed):
			return
		default: // Most likely the process is out of descriptors, and the next call would fail at once.
			p.Log.Error("cannot accept a connection", "address", ln.Addr(), "error", err)
			time.Sleep(100 * time.Millisecond)
		}
	}
}
