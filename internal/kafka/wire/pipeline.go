package wire

import (
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/obs/requests"
)

// A connection stops reading requests while it has maxDeferred deferred replies, or while those replies
// retain maxDeferredBytes of memory. For comparison, idempotent producers keep at most five requests in
// flight for each partition, and librdkafka sends one partition in each.
const (
	maxDeferred      = 512
	maxDeferredBytes = 256 << 10
)

// DeferredReply is the reply to a request whose work is done but whose outcome is not known yet, such as a
// Produce that waits for the high watermark.
type DeferredReply interface {
	// Ready reports whether the outcome is known. It must not block or take a lock.
	Ready() bool
	// AppendBody appends the reply's body. It is called exactly once, on any goroutine: when the reply is
	// ready, its deadline has passed or the connection has ended.
	AppendBody(dst []byte) []byte
}

// deferredEntry is a DeferredReply in the pipeline, with the request's header fields and times.
type deferredEntry struct {
	reply              DeferredReply
	key, version       int16
	correlationID      int32
	received, deadline time.Time
	memory             reservation
	timer              requests.Timer
}

// pipeline holds a connection's deferred replies in the order of their requests. A reply is due when it is
// ready, its deadline has passed or the connection is closing. Only replies at the head of the queue are
// sent, so one that is due waits for all earlier ones.
//
// Whichever goroutine finds the first reply due becomes the sender, and stays the sender until the head of
// the queue is no longer due.
//
// Invariant: there is at most one sender at a time. While the pipeline is not empty, no other goroutine
// writes to the socket.
type pipeline struct {
	count         atomic.Int32 // replies not yet written
	retainedBytes atomic.Int64 // bytes of memory that those replies hold
	senderBlocked atomic.Bool  // the sender waits for the client to read

	// mu guards the fields from queue to timerDeadline.
	mu            sync.Mutex
	queue         []deferredEntry
	hasSender     bool
	timer         *time.Timer
	timerDeadline time.Time // zero while the timer is not set

	writing []deferredEntry // the replies that the sender is writing; only the sender uses it
}

func (p *pipeline) empty() bool { return p.count.Load() == 0 }

func (p *pipeline) hasRoom() bool {
	return p.count.Load() < maxDeferred && p.retainedBytes.Load() < maxDeferredBytes
}

// deadlineHandler is what the pipeline's timer calls. It is an interface and not a function, because passing
// a method as a function would allocate for every reply.
type deadlineHandler interface{ sendDueReplies() }

// reserve counts a reply that the caller is about to push, and which holds that many bytes of memory. It
// returns the reservation for the reply's entry.
func (p *pipeline) reserve(b *budget, retained int) (memory reservation) {
	b.forceAcquire(&memory, perConnection, retained)
	p.retainedBytes.Add(int64(retained))
	p.count.Add(1)
	return memory
}

func (p *pipeline) push(entry *deferredEntry) {
	p.mu.Lock()
	p.queue = append(p.queue, *entry)
	p.mu.Unlock()
}

// becomeSender makes the caller the sender if there is none and a reply is due. It reports whether it did.
func (p *pipeline) becomeSender(closing *atomic.Bool, onDeadline deadlineHandler) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hasSender { // The current sender checks the queue again before it stops.
		return false
	}
	p.hasSender = p.countDue(closing, onDeadline) > 0
	return p.hasSender
}

// takeDue moves the replies that are due from the queue to writing. If there are none, it returns false and
// the caller stops being the sender.
func (p *pipeline) takeDue(closing *atomic.Bool, onDeadline deadlineHandler) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := p.countDue(closing, onDeadline)
	p.writing = append(p.writing[:0], p.queue[:n]...)
	p.queue = slices.Delete(p.queue, 0, n)
	p.hasSender = n > 0
	return p.hasSender
}

// countDue returns how many replies at the head of the queue are due. It also makes sure that onDeadline is
// called no later than the deadline of the first reply that is not. The caller holds mu.
func (p *pipeline) countDue(closing *atomic.Bool, onDeadline deadlineHandler) int {
	for i := range p.queue {
		d := &p.queue[i]
		if d.reply.Ready() || closing.Load() {
			continue
		}
		if !p.timerDeadline.IsZero() && !p.timerDeadline.After(d.deadline) {
			// The timer is already set early enough. This is the common case, so a busy connection sets its timer only
			// once per request timeout.
			return i
		}
		if left := time.Until(d.deadline); left > 0 {
			p.stopTimerLocked()
			p.timer, p.timerDeadline = time.AfterFunc(left, onDeadline.sendDueReplies), d.deadline
			return i
		}
	}
	return len(p.queue)
}

func (p *pipeline) stopTimer() {
	p.mu.Lock()
	p.stopTimerLocked()
	p.mu.Unlock()
}

func (p *pipeline) stopTimerLocked() {
	if p.timer != nil {
		p.timer.Stop()
	}
	p.timer, p.timerDeadline = nil, time.Time{}
}

// encode appends the replies that takeDue has taken to b, for a write to the given stream. It counts them as
// answered at the time now. The caller is the sender.
func (p *pipeline) encode(b []byte, to *stream, metrics *Metrics, now time.Time) []byte {
	for i := range p.writing {
		d, start := &p.writing[i], len(b)
		to.observeReply(d.key)
		b = d.reply.AppendBody(appendReplyHeader(b, d.key, d.version, d.correlationID))
		binary.BigEndian.PutUint32(b[start:], uint32(len(b)-start-4))
		if d.timer.Weight > 0 {
			metrics.DeferredTime.ObserveN(now.Sub(d.timer.Since).Microseconds(), d.timer.Weight)
		}
		metrics.Requests[d.key].Answered(&d.timer, d.received, now.Sub(d.received))
	}
	return b
}

// setSenderBlocked records whether the sender waits for the client to read.
func (p *pipeline) setSenderBlocked(blocked bool) { p.senderBlocked.Store(blocked) }

// releaseSent releases the replies that the sender has written, and the buffer in which it encoded them. The
// caller must then wake the connection's goroutine, which may be waiting for those replies.
func (p *pipeline) releaseSent(b *budget, buf *buffer) {
	retained := 0
	for i := range p.writing {
		p.writing[i].timer.SentAtOnce()
		retained += p.writing[i].memory.bytes
		b.release(&p.writing[i].memory)
	}
	clear(p.writing)
	buf.free()
	p.retainedBytes.Add(-int64(retained))
	p.count.Add(-int32(len(p.writing)))
}

// Defer answers with a reply that is sent once it is ready, or at the deadline. Meanwhile the connection
// continues to serve requests of Pipelined APIs. retained is roughly how many bytes of memory reply holds.
// The goroutine that makes the reply ready must call Conn.SendReady.
//
// Only Serve and a parked request's resume function may call Defer. Body is invalid afterwards.
func (r *Request) Defer(reply DeferredReply, deadline time.Time, retained int) {
	c := r.Conn
	if r.claimAnswer() != requestPending {
		panic("wire: Defer of a request that is already answered")
	}
	if c.flushReplies() != nil {
		c.kill()
	}
	memory := c.pipeline.reserve(&c.srv.budget, retained)
	timer := r.takeTimer()
	entry := deferredEntry{reply, r.Key, r.Version, r.CorrelationID, r.Received, deadline, memory, timer}
	c.pipeline.push(&entry)
	c.SendReady()
	c.awaitingReply.Store(false)
	r.state.Store(requestAnswered)
	c.wakeup.signal()
}

// HasDeferred reports whether deferred replies are outstanding. An ordinary answer would then block the
// connection until the deferred replies are sent, so a handler should defer even a reply that is already
// ready.
func (c *Conn) HasDeferred() bool { return !c.pipeline.empty() }

// MayRetainOptional reports whether the next deferred reply may hold memory that only saves work. That is so
// in the first quarter of maxDeferredBytes, so that such memory leaves room for most of maxDeferred replies.
func (c *Conn) MayRetainOptional() bool { return c.pipeline.retainedBytes.Load() < maxDeferredBytes/4 }

// SendReady writes the deferred replies that are due (see pipeline), in one write on the caller's goroutine.
// It never waits for the client. The caller must hold no lock that AppendBody takes.
func (c *Conn) SendReady() {
	if c.pipeline.becomeSender(&c.closing, c) {
		c.sendDeferred()
	}
}

// sendDueReplies stops the deadline timer and sends the replies that are due. It is the timer's callback, and
// is also called when the connection closes, which makes all replies due.
func (c *Conn) sendDueReplies() {
	c.pipeline.stopTimer()
	c.SendReady()
}

// sendDeferred writes replies until none is due. The caller is the sender. If the socket does not accept
// everything at once, a new goroutine takes over as the sender. The caller must not block, because it may be
// serving a follower's fetch, and a producer that reads slowly must not delay replication.
func (c *Conn) sendDeferred() {
	for c.pipeline.takeDue(&c.closing, c) {
		buf := newBuffer(smallBufferBytes)
		now := time.Now()
		out := c.pipeline.encode(buf.b[:0], &c.stream, c.srv.cfg.Metrics, now)
		c.countReplyBytes(len(out))
		c.stream.recordActivityAt(now)
		if rest := out[c.stream.tryWrite(nil, nil, out):]; len(rest) > 0 {
			c.srv.wg.Go(func() {
				c.pipeline.setSenderBlocked(true)
				if c.stream.writeFromOtherGoroutine(rest) != nil {
					c.kill()
				}
				c.pipeline.setSenderBlocked(false)
				c.pipeline.releaseSent(&c.srv.budget, buf)
				c.wakeup.signal()
				c.sendDeferred()
			})
			return
		}
		c.pipeline.releaseSent(&c.srv.budget, buf)
		c.wakeup.signal()
	}
}

// canServeNow reports whether the request in frame can be served now. A request of a Pipelined API waits only
// for room in the pipeline. Any other request waits for all earlier replies, so that, for example, an EndTxn
// never overtakes the commit of a Produce.
func (c *Conn) canServeNow(frame []byte) bool {
	if c.pipeline.empty() || len(frame) < 4 {
		return true
	}
	api := c.table.find(int16(binary.BigEndian.Uint16(frame)), int16(binary.BigEndian.Uint16(frame[2:])))
	return api != nil && api.Pipelined && c.pipeline.hasRoom()
}

// waitForOneDeferredReply blocks until one more deferred reply has been sent. It returns at once if there is
// none.
func (c *Conn) waitForOneDeferredReply() { c.waitForDeferredReplies(max(c.pipeline.count.Load()-1, 0)) }

// waitForDeferredReplies blocks the connection's goroutine until at most limit deferred replies are left. It
// may replace the read buffer, so slices of that buffer are invalid afterwards.
func (c *Conn) waitForDeferredReplies(limit int32) {
	p := &c.pipeline
	if p.count.Load() <= limit {
		return
	}
	c.reader.trim()
	c.awaitingReply.Store(true)
	c.wakeup.arm()
	for p.count.Load() > limit {
		if c.closing.Load() {
			c.SendReady()
		}
		c.wakeup.wait()
	}
	c.wakeup.disarm()
	c.awaitingReply.Store(false)
}

// closePipeline drops the deferred replies of a connection that has ended.
func (c *Conn) closePipeline() {
	if c.HasDeferred() {
		c.stream.stopWriting()
	}
	c.sendDueReplies()
	c.waitForDeferredReplies(0)
}
