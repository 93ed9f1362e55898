package kclient

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/transport"
)

// silenceLimit bounds what a silent node costs. The kernel accepts connections for a paused process, so the
// timeout for connecting also covers the first answer, which is always to ApiVersions.
type silenceLimit struct {
	timeout time.Duration
	connect func(ctx context.Context, network, addr string) (net.Conn, error)
	rotator *transport.Rotator // beneath connect; it leads the next dial to another address of the name
	// remember makes dials to a name whose addresses have all timed out fail at once, for as long again. A
	// short command would otherwise spend all its time on that node.
	remember bool
	silent   sync.Map // "host:port" to the time.Time of its last timeout
}

// dialTimeoutError is an error that franz-go answers by looking for another node.
func dialTimeoutError() error {
	return &net.OpError{Op: "dial", Net: "tcp", Err: os.ErrDeadlineExceeded}
}

func (l *silenceLimit) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	at, ok := l.silent.Load(addr)
	if ok && l.remember && time.Since(at.(time.Time)) < l.timeout && !l.rotator.HasUntried(addr) {
		return nil, dialTimeoutError()
	}
	conn, err := l.connect(ctx, network, addr)
	if err != nil {
		if _, ok := errors.AsType[*net.OpError](err); !ok && errors.Is(err, context.DeadlineExceeded) &&
			ctx.Err() == nil {
			err = dialTimeoutError() // The TLS handshake was not answered.
		}
		if failure, ok := errors.AsType[*net.OpError](err); ok && failure.Timeout() && ctx.Err() == nil {
			l.silent.Store(addr, time.Now())
		}
		return nil, err
	}
	c := &openingConn{Conn: conn, onAnswer: func() { l.silent.Delete(addr) }}
	c.timer = time.AfterFunc(l.timeout, func() {
		l.silent.Store(addr, time.Now())
		c.timedOut.Store(true)
		_ = conn.SetDeadline(time.Now()) // Unlike a close, this shows the rotator that the address is silent.
	})
	return c, nil
}

// openingConn is timed out by its timer unless something is read first.
type openingConn struct {
	net.Conn
	onAnswer func()
	timer    *time.Timer
	timedOut atomic.Bool
}

func (c *openingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.timer.Stop() && n > 0 {
		c.onAnswer()
	}
	if err != nil && c.timedOut.Load() {
		err = dialTimeoutError()
	}
	return n, err
}

// NetConn returns the wrapped connection, as the method of tls.Conn does.
func (c *openingConn) NetConn() net.Conn { return c.Conn }

func (c *openingConn) Close() error {
	c.timer.Stop()
	return c.Conn.Close()
}
