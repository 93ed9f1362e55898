package web

import (
	"context"
	"net"
	"sync"

	"github.com/kalda/kalda/internal/transport/perclient"
)

// maxWaitingConns bounds the accepted connections that wait for a slot. Further ones stay in the backlog.
const maxWaitingConns = 1024

// limited is a listener that serves at most so many connections from one address, and an eighth more in all.
// The rest wait here and not in the backlog, so that those of other addresses can pass them.
type limited struct {
	net.Listener
	slots    chan struct{}
	ofHost   *perclient.Slots[string]
	admitted chan net.Conn
	failures chan error
	open     context.Context
	stop     context.CancelFunc
}

func newLimited(inner net.Listener, n int) *limited {
	l := &limited{
		Listener: inner, slots: make(chan struct{}, n+n/8), ofHost: perclient.New[string](n),
		admitted: make(chan net.Conn), failures: make(chan error),
	}
	l.open, l.stop = context.WithCancel(context.Background())
	go l.acceptAll() // ends with Close
	return l
}

func (l *limited) acceptAll() {
	waiting := make(chan struct{}, maxWaitingConns)
	for l.open.Err() == nil && send(l.open, waiting, struct{}{}) {
		c, err := l.Listener.Accept()
		if err != nil {
			<-waiting
			send(l.open, l.failures, err)
			continue
		}
		go func() {
			if !l.admit(c) {
				c.Close()
			}
			<-waiting
		}()
	}
}

// admit passes a connection to Accept once it has its slots. It reports false if the listener closes first.
func (l *limited) admit(c net.Conn) bool {
	var host string // All clients of a Unix socket count as one.
	if remote, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		host = remote.IP.String()
	}
	release := sync.OnceFunc(func() {
		<-l.slots
		l.ofHost.Release(host)
	})
	hasSlots := l.ofHost.Acquire(l.open, host) && send(l.open, l.slots, struct{}{})
	return hasSlots && send[net.Conn](l.open, l.admitted, &limitedConn{c, release})
}

func send[T any](ctx context.Context, to chan<- T, value T) bool {
	select {
	case to <- value:
		return true
	case <-ctx.Done():
		return false
	}
}

// Accept waits for a connection that has a slot.
func (l *limited) Accept() (net.Conn, error) {
	select {
	case c := <-l.admitted:
		return c, nil
	case err := <-l.failures:
		return nil, err
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

// Close also closes the connections that wait.
func (l *limited) Close() error {
	l.stop()
	return l.Listener.Close()
}

type limitedConn struct {
	net.Conn
	release func()
}

// Close gives the slots back.
func (c *limitedConn) Close() error {
	defer c.release()
	return c.Conn.Close()
}
