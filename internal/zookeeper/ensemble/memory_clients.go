package ensemble

import (
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/core/memory"
)

// clientMemory bounds the requests and replies of all connections together, if the server has a memory limit.
// Only messages above largeBuf wait for memory, so they hold up no other client's pings, locks or deletes.
type clientMemory struct {
	frameSlots chan struct{} // one is held while a large request arrives; nil without a limit
	writes     atomic.Int64  // the bytes of unanswered writes
	replies    atomic.Int64  // the sum of the connections' countedOut
	watches    atomic.Int64  // the bytes of all watches when the last one was set; it needs no watchMu
	checkedAt  atomic.Int64  // when closeSlowClients last ran, on the server's clock
}

const (
	memoryPollInterval = 5 * time.Millisecond
	// slowReaderMs is how long a client may take to read a buffer of replies while others wait for its memory.
	slowReaderMs = 5000
	// stalledUploadMs is how long a client may be silent within a large request while others wait for its slot.
	stalledUploadMs = 5000
	// minFrameSlots keeps a few slow uploads from delaying all other large requests.
	minFrameSlots = 4
)

func (m *clientMemory) init(o *settings) {
	if o.memory > 0 {
		slots := o.memory.Of(memory.ClientFrames) / int64(max(o.maxFrame, largeBuf))
		m.frameSlots = make(chan struct{}, max(slots, minFrameSlots))
	}
}

func (s *Server) hasRoomForWrites() bool {
	return s.clientMemory.writes.Load() < s.opts.memory.Of(memory.ClientWrites)
}

func (s *Server) hasRoomForReplies() bool {
	replies := s.clientMemory.replies.Load()
	return replies < s.opts.memory.Of(memory.ClientReplies) || replies < s.spareMemory()
}

// spareMemory returns what the replies to all clients may hold now, and likewise the queues of all learners.
func (s *Server) spareMemory() int64 {
	znodes := s.View().AllocatedBytes() + s.snapshots.held.Load()
	return s.opts.memory.Spare(znodes + s.clientMemory.watches.Load())
}

// hasCapacity reports whether the pipeline is below its limits, in requests and in bytes.
func (s *Server) hasCapacity() bool {
	return s.outstanding.Load() < s.opts.maxOutstanding && s.hasRoomForWrites()
}

// countWrite counts a client's write until releaseBytes.
func (s *Server) countWrite(o *op) {
	if s.opts.memory > 0 {
		o.countedBytes = len(o.body)
		s.clientMemory.writes.Add(int64(o.countedBytes))
	}
}

// awaitMemory waits until there is room, and reports false if the connection ends first. The server causes
// the wait, so the session stays alive meanwhile.
func (c *conn) awaitMemory(hasRoom func() bool) bool {
	if hasRoom() {
		return true
	}
	c.submitAndFlush()
	c.s.limitedLog.Info("a large request or reply waits for room within the memory limit", "remote", c.remote)
	ticker := time.NewTicker(memoryPollInterval)
	defer ticker.Stop()
	return c.parkAndPoll(hasRoom, ticker.C, func() {
		c.markHeard()
		c.s.closeSlowClients()
	})
}

// awaitFrameMemory waits for a slot if the incomplete frame in the buffer is large.
func (c *conn) awaitFrameMemory() bool {
	if c.s.opts.memory == 0 || c.holdsFrameSlot || !c.admitted || c.w-c.r < 4 {
		return true
	}
	if binary.BigEndian.Uint32(c.in[c.r:]) <= largeBuf {
		return true
	}
	c.takeFrameSlot()
	return c.awaitMemory(c.s.hasRoomForWrites)
}

// takeFrameSlot waits for its turn. Holders that are killed give their slots back, so the wait always ends.
func (c *conn) takeFrameSlot() {
	slots := c.s.clientMemory.frameSlots
	c.holdsFrameSlot = true
	select {
	case slots <- struct{}{}:
		return
	default:
	}
	// The send has its own goroutine, because a select that wakes up for a tick loses its place in the queue.
	granted := make(chan struct{})
	go func() {
		slots <- struct{}{}
		close(granted)
	}()
	ticker := time.NewTicker(readAheadWait)
	defer ticker.Stop()
	for {
		select {
		case <-granted:
			return
		case <-ticker.C:
			c.markHeard()
			c.s.closeSlowClients()
		}
	}
}

// readSocket reads once, and lets closeSlowClients see how long that keeps a frame slot idle.
func (c *conn) readSocket() (int, error) {
	if c.holdsFrameSlot {
		c.uploadDue.Store(c.s.clock.now() + stalledUploadMs)
		defer c.uploadDue.Store(0)
	}
	return c.sock.read(c)
}

func (c *conn) releaseFrameSlot() {
	if c.holdsFrameSlot {
		c.holdsFrameSlot = false
		c.releaseIdleBuffer()
		<-c.s.clientMemory.frameSlots
	}
}

// countOutput brings the connection's part of clientMemory.replies up to date. The caller holds mu.
func (c *conn) countOutput() {
	if c.s.opts.memory == 0 {
		return
	}
	n := c.sending + len(c.out) + c.replyEstimate + c.admittedReply
	if n <= largeBuf || c.dead.Load() {
		n = 0
	}
	if n != c.countedOut {
		c.s.clientMemory.replies.Add(int64(n - c.countedOut))
		c.countedOut = n
	}
}

// reserveOutput counts output that is not in c.out yet, and reports whether there is room for it. It counts
// first, so that two connections cannot take the same room. The caller holds mu.
func (c *conn) reserveOutput(bytes int) bool {
	c.admittedReply = bytes
	c.countOutput()
	return c.s.hasRoomForReplies()
}

// admitMultiRead counts a reply before it is built, or reports false if there is no memory for it. The
// engine, which would hold mu, answers no multiRead; see onRead.
func (c *conn) admitMultiRead(size int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	fits := c.reserveOutput(size)
	if fits || size <= max(c.s.opts.assuredOut, c.s.opts.maxFrame) {
		return true
	}
	c.reserveOutput(0)
	c.s.limitedLog.Warn("refusing a multiRead, because the memory limit has no room for its reply",
		"remote", c.remote, "session", c.session, "bytes", size)
	return false
}

// setSending records the size of the buffer that is being written to the socket. The caller holds mu.
func (c *conn) setSending(n int) {
	if c.s.opts.memory > 0 {
		c.sending, c.sendingSince = n, c.s.clock.now()
		c.countOutput()
	}
}

// awaitReplyMemory delays a read while the memory for replies is used up, unless the connection has little
// unsent output and the reply is small.
func (c *conn) awaitReplyMemory(q *query) bool {
	if c.s.hasRoomForReplies() {
		return true
	}
	if c.pending.Load() == 0 { // No write is left that could enlarge the reply.
		c.maxWrite = 0
	}
	size := c.estimateReply(q)
	return c.awaitMemory(func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.out)+len(c.direct)+size <= largeBuf {
			return true
		}
		if !c.s.hasRoomForReplies() {
			return false
		}
		c.admittedReply = size // Otherwise all waiting connections would take the same room.
		c.countOutput()
		return true
	})
}

// closeSlowClients ends the connections that hold too long what has run out. Their sessions live on.
func (s *Server) closeSlowClients() {
	now, last := s.clock.now(), s.clientMemory.checkedAt.Load()
	if now-last < slowReaderMs/10 || !s.clientMemory.checkedAt.CompareAndSwap(last, now) {
		return
	}
	noFreeSlot := len(s.clientMemory.frameSlots) == cap(s.clientMemory.frameSlots)
	noReplyRoom := !s.hasRoomForReplies()
	for _, c := range s.conns.all() {
		c.mu.Lock()
		slow := c.countedOut > 0 && c.sending > 0 && now-c.sendingSince > slowReaderMs
		c.mu.Unlock()
		due := c.uploadDue.Load()
		stalled := due != 0 && now > due
		switch {
		case stalled && noFreeSlot:
			s.limitedLog.Warn("closing connection: it has stalled within a large request, and the memory limit has no room for more", "remote", c.remote)
			c.kill()
		case slow && noReplyRoom:
			s.limitedLog.Warn("closing connection: it reads its replies too slowly, and the memory limit has no room for more", "remote", c.remote)
			c.kill()
		}
	}
}

// mayWatch reports whether the connection may watch a path. The memory limit does not apply to the watches
// that a client restores, because Apache's clients would not notice their loss.
func (a *queryHandler) mayWatch(path string) bool {
	a.s.clientMemory.watches.Store(a.s.watches.Bytes())
	if a.s.watches.Bytes() > a.s.roomBeside(a.v, memory.Watches) {
		a.s.limitedLog.Warn("refused a watch, because znodes and watches fill their part of the memory limit", "remote", a.c.remote)
		return false
	}
	return !a.exceedsWatchLimit(path)
}
