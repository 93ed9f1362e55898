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
	addrs     []string
	listeners []net.Listener
	closed    bool
	wg        sync.WaitGroup
}

// Bind listens on these addresses instead of the present ones. Open connections stay.
func (p *Port) Bind(addrs ...string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || slices.Equal(addrs, p.addrs) {
		return nil
	}
	p.unbind()
	for _, addr := range addrs {
		ln, err := p.Network.Listen(addr)
		if err != nil {
			return err
		}
		p.listeners = append(p.listeners, ln)
		p.wg.Go(func() { p.acceptLoop(ln) })
	}
	p.addrs = addrs
	return nil
}

func (p *Port) unbind() {
	for _, ln := range p.listeners {
		_ = ln.Close()
	}
	p.addrs, p.listeners = nil, nil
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
