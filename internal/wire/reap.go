package wire

import "time"

// stalledAfter is how long half a frame may stand still while others wait for memory.
const stalledAfter = 5 * time.Second

// slowest is how many bytes a second of a frame must come, once it is on its way for longer than
// Config.SlowFrame, while others wait for the memory that it holds.
const slowest = 16 << 10

// crawls says whether the frame that is on its way for age ms comes too slowly: a byte now and then would
// hold memory for ever, and hide from who looks for silence.
func (c *Conn) crawls(age int64) bool {
	return age > c.srv.cfg.SlowFrame.Milliseconds() && c.frameGot.Load() < age*slowest/1000
}

// late says whether c waits for memory in vain, with a doubtful frame. Thousands of those that stand still
// can't be told from honest ones before the node has read all that their clients' kernels hold, and there is
// no room for that. So waiting counts here, but for half of SlowFrame: most clients have given up by then
// (request.timeout.ms is 30 s).
func (c *Conn) late(at int64) bool {
	return c.doubted.Load() > 0 && c.crawls(at-c.began()-c.srv.cfg.SlowFrame.Milliseconds()/2)
}

// patience is how long c's client may be silent in the middle of a frame. While c waited for memory the
// node didn't read, and the kernel may have dropped what the socket's buffer had no room for: then the client
// sends again after a pause that doubles each time, up to as long as it has been refused. Doubtful frames are
// granted that only if it was seen: others stand in line for what they hold.
func (c *Conn) patience() time.Duration {
	if c.doubted.Load() > 0 && c.refusedAt < c.began() {
		return stalledAfter
	}
	return stalledAfter + time.Duration(min(2*c.waited.Load(), 60_000))*time.Millisecond
}

// settled is how many ms after the last bytes a client may still send them again because their receipt was
// late.
const settled = 2000

// openWindow is how much unread data leaves a client's window open in any case: who has sent less could go
// on.
const openWindow = 16 << 10

// open says whether c's client, of which n bytes are unread, could send more.
func (c *Conn) open(n int64) bool { return n < openWindow || c.room() >= openWindow }

// halted says whether c, which waits for memory to go on reading a frame, has a client that has stopped
// sending it: nothing more has arrived for a while, though there was room. Such frames would get memory in
// turn otherwise, to be found out one after the other. Who sends again what the kernel drops hasn't stopped,
// though its window looks open: when all sockets together take too much, Linux drops and doesn't count that
// as a closed window.
func (c *Conn) halted(at int64) bool {
	n, again := c.unread(), c.sends()
	if n != c.arrived || c.arrivedAt < c.queuedAt.Load() {
		c.arrived, c.arrivedAt = n, at
		return false
	}
	if again && at-c.arrivedAt > settled {
		c.refusedAt = at
	}
	still := at - c.arrivedAt
	if c.refusedAt > c.arrivedAt { // its next try comes after twice the time
		still -= 2 * (c.refusedAt - c.arrivedAt)
	}
	missing := c.frameLeft.Load()
	if c.tls != nil {
		missing -= tlsReadAhead
	}
	return n < missing && still > 2*stalledAfter.Milliseconds() && c.open(n)
}

// reap closes connections that have been silent for too long. It looks at all of them now and then, instead
// of a timer each that every request would have to move.
func (s *Server) reap() {
	every := time.Second
	if s.cfg.MaxIdle > 0 {
		every = min(every, max(s.cfg.MaxIdle/4, 10*time.Millisecond))
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-s.stop:
			return
		case now := <-tick.C:
			s.reapOnce(now)
		}
	}
}

func (s *Server) reapOnce(now time.Time) {
	short, at := s.mem.waiting.Load() > 0, s.ticks(now)
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.expireAuthentication(at)
		silent := time.Duration(at-c.last.Load()) * time.Millisecond
		reason, blocked := "", c.pipeline.blocked.Load()
		switch {
		case c.queued.Load():
			switch {
			case !short:
			case c.halted(at):
				reason = "half a request stands still while it waits for memory"
			case c.late(at):
				reason = "a request larger than any before waits for memory for too long"
			}
		case c.waiting.Load() && !blocked, c.paused.Load():
		case s.cfg.MaxIdle > 0 && silent > s.cfg.MaxIdle && (blocked || !c.HasDeferred()):
			s.cfg.Metrics.IdleClosed.Inc()
			s.cfg.Log.Debug("closing idle connection", "remote", c.Remote, "silent", silent)
			c.end()
		case short:
			reason = c.hogs(at, silent)
		}
		if reason != "" {
			s.refusals.Warn("closing connection: "+reason, "remote", c.Remote, "bytes", c.frameGot.Load())
			c.end()
		}
	}
	s.mem.poke()
}

// hogs says why c is closed while others wait for the memory that it holds; nothing if it may go on.
func (c *Conn) hogs(at int64, silent time.Duration) string {
	switch {
	case c.partly.Load() && silent > c.patience():
		return "half a request stands still while memory is short"
	case c.partly.Load() && c.crawls(at-c.frameAt.Load()):
		return "a request comes too slowly while memory is short"
	case (c.owing.Load() || c.pipeline.blocked.Load()) && silent > stalledAfter:
		return "it doesn't read its replies while memory is short"
	}
	return ""
}
