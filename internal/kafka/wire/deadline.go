package wire

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Every frame in transit has a progress deadline. It is Config.MaxIdle after the last byte, unless the frame
// holds memory that other connections wait for. Then requestOverdue and replyOverdue apply. A reply that
// holds the disk space of a deleted file has the same deadline as one that holds memory.

const (
	// requestStallTimeout is how long a partial request may make no progress.
	requestStallTimeout = 5 * time.Second
	// minRequestRate is the lowest average rate, in bytes a second, of a request older than Config.SlowFrame.
	minRequestRate = 16 << 10
)

// transfer tells the deadline checker which share is held by a frame that waits for its client.
type transfer struct {
	share atomic.Uint32 // perConnection: there is no such frame, or it holds nothing that others could need
}

func (t *transfer) start(s share) { t.share.Store(uint32(s)) }

func (t *transfer) stop() { t.share.Store(uint32(perConnection)) }

// requestTransfer is the transfer of a partial request. Its times are in ticks.
type requestTransfer struct {
	transfer
	began       atomic.Int64
	received    atomic.Int64 // bytes
	waited      atomic.Int64 // for how long the node did not read it
	queuedUntil atomic.Int64 // when its wait for memory ends at the latest; 0 unless it waits
}

// filesInTransit shows the deadline checker the ranges of files in the replies that are being sent.
type filesInTransit struct {
	mu    sync.Mutex
	files []fileAt
}

func (t *filesInTransit) set(files []fileAt) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.files = files
}

func (t *filesInTransit) anyRemoved() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(t.files, func(f fileAt) bool { return f.f.Removed() })
}

// contention says for each share whether its holders keep other connections waiting.
type contention [shareCount]bool

func (b *budget) contention() (c contention) {
	for s := produceFrames; s < shareCount; s++ {
		c[s] = b.queueLength(s) > 0
		// A request waits for a frames share only because readAhead was full.
		c[readAhead] = c[readAhead] || c[s] && s <= nodeFrames
	}
	return c
}

// enforceDeadlines checks all connections periodically. A timer for each would have to be moved on every
// request.
func (s *Server) enforceDeadlines() {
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
			s.closeOverdue(s.ticks(now))
			s.change.Broadcast() // Config.Descriptors may allow more connections by now.
		}
	}
}

func (s *Server) closeOverdue(now int64) {
	contended := s.budget.contention()
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if c.expireAuthentication(now); c.dead.Load() {
			continue
		}
		if reason := c.frameOverdue(now, &contended); reason != "" {
			s.refusals.Warn("closing connection: "+reason, "remote", c.Remote, "listener", c.Listener)
			c.kill()
		} else if c.isIdle(now) {
			s.cfg.Metrics.IdleClosed.Inc()
			s.cfg.Log.Debug("closing idle connection", "remote", c.Remote, "silent", c.silence(now))
			c.kill()
		}
	}
}

// frameOverdue returns which deadline a frame of the connection has missed, or "". The reasons name only
// configured times, so that the log's rate limit sees them as repetitions.
func (c *Conn) frameOverdue(now int64, contended *contention) string {
	// Stalled requests cannot be recognized before they are read. Without this limit, a queue of thousands
	// would take requestStallTimeout for each few of them.
	if until := c.inbound.queuedUntil.Load(); until != 0 && now > until {
		return fmt.Sprintf("no memory for its request within %v", c.srv.cfg.SlowFrame)
	}
	switch limit := c.srv.cfg.SlowFrame; {
	case c.silence(now) > limit && c.sending.anyRemoved():
		return fmt.Sprintf("no progress on a reply from a deleted segment for %v", limit)
	case contended[c.inbound.share.Load()]:
		return c.requestOverdue(now)
	case contended[c.outbound.share.Load()]:
		return c.replyOverdue(now)
	}
	return ""
}

func (c *Conn) requestOverdue(now int64) string {
	// While the node did not read, the client's TCP may have backed off, for about as long again.
	waited := time.Duration(c.inbound.waited.Load()) * time.Millisecond
	age := time.Duration(now-c.inbound.began.Load())*time.Millisecond - waited
	switch slow := c.srv.cfg.SlowFrame; {
	case c.silence(now) > requestStallTimeout+min(waited, slow):
		return fmt.Sprintf("no progress on a partial request for %v while memory is short", requestStallTimeout)
	case age > slow && float64(c.inbound.received.Load()) < age.Seconds()*minRequestRate:
		return fmt.Sprintf("a request arrives at less than %d KiB/s while memory is short", minRequestRate>>10)
	}
	return ""
}

// replyOverdue allows more time than requestOverdue, because a write sees progress only each time the client
// has read a large part of the socket's buffer. For the same reason it needs no minimum rate.
func (c *Conn) replyOverdue(now int64) string {
	if limit := c.srv.cfg.SlowFrame; c.silence(now) > limit {
		return fmt.Sprintf("no progress on a reply for %v while memory is short", limit)
	}
	return ""
}

// isIdle reports whether the client has been silent for Config.MaxIdle, and not because of the node. A
// waiting request counts only while the client is known to be there, because a fetch can wait for days.
func (c *Conn) isIdle(now int64) bool {
	awaitsReply := c.waiting.Load() && !c.notReading.Load() || c.HasDeferred()
	waitsForNode := c.waitsForMemory.Load() || c.paused.Load() || awaitsReply && !c.pipeline.blocked.Load()
	return !waitsForNode && c.srv.cfg.MaxIdle > 0 && c.silence(now) > c.srv.cfg.MaxIdle
}

func (c *Conn) silence(now int64) time.Duration {
	return time.Duration(now-c.last.Load()) * time.Millisecond
}

// recordActivity restarts the time of silence.
func (c *Conn) recordActivity() { c.last.Store(c.srv.ticks(time.Now())) }
