package wire

import (
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Quotas slows clients down. Its methods are called from many goroutines.
type Quotas interface {
	// On reports whether there is any quota on requests. Without one, their time is not measured.
	On() bool
	// Busy counts the time that a client's request kept a thread busy and returns how long the client has to
	// wait.
	Busy(r *Request, busy time.Duration) time.Duration
	// Connect counts a connection from an address and returns how long it has to be delayed.
	Connect(from netip.Addr) time.Duration
}

// Mute keeps the connection from handling further requests for d, from the reply to this one on: the client
// has been told to wait, and is not read if it does not (KIP-219). It is called before the reply is ended.
func (r *Request) Mute(d time.Duration) {
	if d > 0 {
		r.Conn.muted.Store(int64(time.Since(r.Conn.srv.started) + d))
	}
}

// Busy is how long the request kept a thread busy so far: until its Serve function returned, if it has.
func (r *Request) Busy() time.Duration {
	if d := r.busy.Load(); d > 0 {
		return time.Duration(d)
	}
	if r.began.IsZero() {
		return 0
	}
	return time.Since(r.began)
}

// throttle charges a decoded request to its client, reports the throttle time and mutes the connection.
func (r *Request) throttle(resp kmsg.Response) {
	q := r.Conn.srv.cfg.Quotas
	if q == nil || r.Conn.table.vital {
		return
	}
	throttled, ok := resp.(kmsg.ThrottleResponse)
	if !ok {
		return
	}
	ms, _ := throttled.Throttle() // the controller's
	d := max(q.Busy(r, r.Busy()), time.Duration(ms)*time.Millisecond)
	if d <= 0 {
		return
	}
	if set, ok := resp.(kmsg.SetThrottleResponse); ok {
		set.SetThrottle(int32(d.Milliseconds()))
	}
	r.Mute(d)
}

// pause sends the replies so far and waits while the connection is muted. It returns false if the connection
// ended.
func (c *Conn) pause() bool {
	until := c.muted.Swap(0)
	if until == 0 {
		return true
	}
	if c.flush() != nil {
		return false
	}
	c.trimReadBuffer()
	c.paused.Store(true)
	defer c.paused.Store(false)
	timer := time.NewTimer(time.Until(c.srv.started.Add(time.Duration(until))))
	defer timer.Stop()
	for !c.dead.Load() {
		c.parked.Store(true)
		if c.dead.Load() {
			c.parked.Store(false)
			break
		}
		select {
		case <-c.wake:
			c.parked.Store(false)
		case <-timer.C:
			c.parked.Store(false)
			c.recordActivity()
			return true
		}
	}
	return false
}

// hold keeps a connection that exceeds its address's rate open for d without reading it, and then closes it.
// That slows down a client that connects in a loop.
func (s *Server) hold(c *Conn, d time.Duration) {
	defer s.forget(c)
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-s.stop:
	case <-timer.C:
	}
	_ = c.nc.Close()
}
