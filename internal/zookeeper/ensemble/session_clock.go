package ensemble

import (
	"sync/atomic"
	"time"
)

// sessionClock is the time by which sessions expire, in ms. It runs with the server's clock, but by no more
// than half a tick from one turn of the engine to the next. So it stands still while the process is paused or
// the engine is held up, and clients could not have been heard.
type sessionClock struct {
	clock   clock
	maxStep int64
	limit   atomic.Int64 // the time at which it stops until the next turn
	behind  atomic.Int64 // the total time for which it has been stopped
}

func (c *sessionClock) start(clock clock, tick int64) {
	c.clock, c.maxStep = clock, max(1, tick/2)
	c.limit.Store(clock.now() + c.maxStep)
}

// turnInterval is the longest that the engine may wait for input without stopping this clock.
func (c *sessionClock) turnInterval() time.Duration {
	return time.Duration(c.maxStep) * time.Millisecond / 2
}

// now may be called from any goroutine. It reads in the opposite order to that in which advance writes.
func (c *sessionClock) now() int64 {
	limit := c.limit.Load()
	behind := c.behind.Load()
	return min(c.clock.now()-behind, limit)
}

// advance begins a turn at a time of the server's clock, and returns this clock's time.
func (c *sessionClock) advance(serverTime int64) int64 {
	now := min(serverTime-c.behind.Load(), c.limit.Load())
	c.behind.Store(serverTime - now)
	c.limit.Store(now + c.maxStep)
	return now
}

// wall returns when this clock will show a time, if it does not stop again.
func (c *sessionClock) wall(ms int64) time.Time { return c.clock.wall(ms + c.behind.Load()) }
