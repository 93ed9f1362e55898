package wire

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
)

// Quotas decides how long clients are throttled. Its methods are called concurrently.
type Quotas interface {
	// HasRequestQuota reports whether any request quota is configured. Without one, Request.BusyTime may be 0.
	HasRequestQuota() bool
	// RecordRequestTime charges the time that a request kept a thread busy to its client, and returns the
	// client's throttle time.
	RecordRequestTime(r *Request, busy time.Duration) time.Duration
	// RecordConnection charges a new connection to its address, and returns how long the connection must be
	// delayed.
	RecordConnection(from netip.Addr) time.Duration
}

// throttle holds the delay that a quota has imposed on a connection. The goroutine that answers a request
// calls mute and mayLog, and the connection's goroutine then calls takeMute and wait.
//
// Invariant: each delay is waited for at most once, and the deadline checker never counts that wait as the
// client's idle time.
type throttle struct {
	mutedUntil atomic.Int64 // the end of a delay that has not been taken, as in mute; else 0
	waiting    atomic.Bool  // the connection's goroutine is in wait
	nextLog    time.Time    // no delay is logged before this time
}

// mute sets the end of the delay, as a duration since Server.startTime.
func (t *throttle) mute(until time.Duration) { t.mutedUntil.Store(int64(until)) }

// takeMute returns and clears what mute has set. It returns 0 if there is no delay.
func (t *throttle) takeMute() time.Duration { return time.Duration(t.mutedUntil.Swap(0)) }

// isWaiting reports whether the connection is waiting out a delay. Any goroutine may call it.
func (t *throttle) isWaiting() bool { return t.waiting.Load() }

// wait blocks until end, and then calls restartIdleTime while isWaiting still holds. It returns false if
// closing was set first.
func (t *throttle) wait(end time.Time, wakeup *wakeup, closing *atomic.Bool, restartIdleTime func()) bool {
	t.waiting.Store(true)
	defer t.waiting.Store(false)
	timer := time.NewTimer(time.Until(end))
	defer timer.Stop()
	wakeup.arm() // before closing is read, so that kill cannot miss this wait
	defer wakeup.disarm()
	for !closing.Load() {
		select {
		case <-wakeup.ch:
		case <-timer.C:
			restartIdleTime()
			return true
		}
	}
	return false
}

// mayLog reports whether a delay may be logged at the time now. That is so once in each throttleLogInterval.
func (t *throttle) mayLog(now time.Time) bool {
	if now.Before(t.nextLog) {
		return false
	}
	t.nextLog = now.Add(throttleLogInterval)
	return true
}

// Mute keeps the connection from serving further requests until d has passed. The reply to r is still sent at
// once and tells the client to wait. If the client sends more requests anyway, they are not served until then
// (KIP-219). Mute must be called before the reply is finished.
func (r *Request) Mute(d time.Duration) {
	if r.Conn.login.onBehalfOf != nil {
		d = min(d, maxDelegatedMute)
	}
	if d > 0 {
		r.Conn.throttle.mute(time.Since(r.Conn.srv.startTime) + d)
		r.throttleTime = d
		r.Conn.accounting.meter.Throttled(d)
		r.Conn.srv.longMutes.record(d)
		r.Conn.srv.cfg.Metrics.QuotaWaits.Inc()
		r.logThrottle(d)
	}
}

// throttleLogInterval is the least time between a connection's attempts to log that it is throttled. A client
// at its quota is throttled with most requests, and the log's rate limit has one lock for all connections.
const throttleLogInterval = 10 * time.Second

func (r *Request) logThrottle(d time.Duration) {
	c := r.Conn
	if !c.throttle.mayLog(r.Received) {
		return
	}
	c.srv.limitedLog.Info("throttling a client that has exceeded its quota",
		append(r.Trace().Client.Attrs(), "api", kmsg.NameForKey(r.Key), "delay", d.Round(time.Millisecond))...)
}

// BusyTime returns how long the request has kept a thread busy: the duration of its Serve function, or the
// time so far if that is still running. It returns 0 if the time is not being measured.
func (r *Request) BusyTime() time.Duration {
	if d := r.serveNanos.Load(); d > 0 {
		return time.Duration(d)
	}
	if r.serveStart.IsZero() {
		return 0
	}
	return time.Since(r.serveStart)
}

// applyRequestQuota charges the request to its client's request quota. If the client must be throttled, it
// sets the throttle time in resp and mutes the connection.
func (r *Request) applyRequestQuota(resp kmsg.Response) {
	throttled, ok := resp.(kmsg.ThrottleResponse)
	if !ok {
		return
	}
	forwardedMs, _ := throttled.Throttle() // A forwarded request already has the controller's throttle time.
	ms := r.ChargeRequestQuota(forwardedMs)
	if set, ok := resp.(kmsg.SetThrottleResponse); ok {
		set.SetThrottle(ms)
	}
}

// ChargeRequestQuota charges the request to its client's request quota, and returns the throttle time for the
// reply, which is at least leastMs. It mutes the connection for that time. Reply calls it, so only a handler
// that encodes its own reply needs to.
func (r *Request) ChargeRequestQuota(leastMs int32) (throttleMs int32) {
	q := r.Conn.srv.cfg.Quotas
	if q == nil || r.Conn.table.isController {
		return leastMs
	}
	d := max(q.RecordRequestTime(r, r.BusyTime()), time.Duration(leastMs)*time.Millisecond)
	r.Mute(d)
	return int32(d.Milliseconds())
}

// waitWhileMuted does nothing unless the connection is muted. If it is, it sends the replies so far and waits
// until the throttle time is over. It returns false if the connection closed.
func (c *Conn) waitWhileMuted() bool {
	until := c.throttle.takeMute()
	if until == 0 {
		return true
	}
	if c.flushReplies() != nil {
		return false
	}
	c.accounting.flush()
	c.reader.trim()
	return c.throttle.wait(c.srv.startTime.Add(until), &c.wakeup, &c.closing, c.stream.recordActivity)
}

// closeAfterDelay keeps a connection that exceeds its address's connection rate open for d without reading
// it, and then closes it. That slows down a client that reconnects in a loop.
func (s *Server) closeAfterDelay(c *Conn, d time.Duration) {
	defer s.unregister(c)
	clock.Sleep(s.stop, d)
	c.stream.close()
}

const (
	// longMute is a delay after which requests begin to time out. Shorter ones are a quota's normal work.
	longMute = 10 * time.Second
	// A delay is reported until a minute after its end, but at most for longMuteMemory.
	longMuteMemory = 5 * time.Minute
)

// longMutes remembers the latest long delay, for the health checks.
type longMutes struct {
	mu    sync.Mutex
	delay time.Duration
	at    time.Time
}

func (m *longMutes) record(d time.Duration) {
	if d < longMute {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.delay, m.at = d, time.Now()
}

// LongThrottle returns a recent delay by a quota that may have made a client's requests time out, or 0.
func (s *Server) LongThrottle() time.Duration {
	m := &s.longMutes
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.at) > min(m.delay+time.Minute, longMuteMemory) {
		return 0
	}
	return m.delay
}
