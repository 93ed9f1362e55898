package wire

import (
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A connection stops reading requests while it has this many deferred replies, or while they retain this much
// memory. Idempotent producers keep at most five requests in flight for each partition.
const (
	maxDeferred      = 64
	maxDeferredBytes = 256 << 10
)

// DeferredReply is the reply to a request whose work is done and whose outcome is not known yet, such as a
// Produce that waits for the high watermark.
type DeferredReply interface {
	// Ready reports whether the outcome is known. It must not block or take a lock.
	Ready() bool
	// AppendBody appends the reply's body. It is called exactly once, on any goroutine: when the reply is
	// ready, its deadline has passed or the connection has ended.
	AppendBody(dst []byte) []byte
}

type deferred struct {
	reply              DeferredReply
	key, version       int16
	correlationID      int32
	received, deadline time.Time
	memory             reservation
}

// pipeline holds a connection's deferred replies in request order. While it is not empty, only its sender
// writes to the socket. The sender is whichever goroutine finds the first reply ready.
type pipeline struct {
	count    atomic.Int32 // replies not yet written
	retained atomic.Int64 // memory that they hold
	blocked  atomic.Bool  // the sender waits for the client to read

	mu      sync.Mutex
	queue   []deferred
	sending bool
	timer   *time.Timer
	timerAt time.Time // zero while the timer is not set

	batch []deferred // the sender's: what it is writing
}

func (p *pipeline) empty() bool { return p.count.Load() == 0 }

func (p *pipeline) hasRoom() bool {
	return p.count.Load() < maxDeferred && p.retained.Load() < maxDeferredBytes
}

// Defer answers with a reply that is sent once it is ready, or at the deadline. Meanwhile the connection goes
// on to serve requests of Pipelined APIs. retained is about how many bytes reply holds. Whoever makes the
// reply ready calls SendReady.
//
// Only Serve and a parked request's resume may call Defer. It ends the life of Body.
func (r *Request) Defer(reply DeferredReply, deadline time.Time, retained int) {
	c, p := r.Conn, &r.Conn.pipeline
	if r.claimAnswer() != pending {
		panic("wire: Defer of a request that is already answered")
	}
	if c.flush() != nil {
		c.kill()
	}
	var memory reservation
	c.srv.budget.record(&memory, perConnection, retained)
	p.retained.Add(int64(retained))
	p.count.Add(1)
	p.mu.Lock()
	p.queue = append(p.queue, deferred{reply, r.Key, r.Version, r.CorrelationID, r.Received, deadline, memory})
	p.mu.Unlock()
	c.SendReady()
	c.waiting.Store(false)
	r.state.Store(done)
	c.signal()
}

// HasDeferred reports whether deferred replies are outstanding. An ordinary answer would then stop the
// connection until they are sent, so a handler does better to defer even a reply that is ready.
func (c *Conn) HasDeferred() bool { return !c.pipeline.empty() }

// SendReady writes the deferred replies that are ready, in one write on the caller's goroutine. It never
// waits for the client. The caller must hold no lock that AppendBody takes.
func (c *Conn) SendReady() {
	if c.becomeSender() {
		c.sendDeferred()
	}
}

func (c *Conn) becomeSender() bool {
	p := &c.pipeline
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sending { // the sender checks again before it stops
		return false
	}
	p.sending = c.countDue() > 0
	return p.sending
}

// countDue returns how many replies at the head of the queue can be sent, and makes sure that the timer fires
// by the deadline of the one behind them. The caller holds pipeline.mu.
func (c *Conn) countDue() int {
	p := &c.pipeline
	for i := range p.queue {
		d := &p.queue[i]
		if d.reply.Ready() || c.dead.Load() {
			continue
		}
		if !p.timerAt.IsZero() && !p.timerAt.After(d.deadline) {
			return i // the common case: a busy connection sets its timer once per timeout
		}
		if left := time.Until(d.deadline); left > 0 {
			p.stopTimer()
			p.timer, p.timerAt = time.AfterFunc(left, c.expireDeferred), d.deadline
			return i
		}
	}
	return len(p.queue)
}

func (p *pipeline) stopTimer() {
	if p.timer != nil {
		p.timer.Stop()
	}
	p.timer, p.timerAt = nil, time.Time{}
}

// expireDeferred sends the replies whose deadline has passed, or all of them if the connection is dead.
func (c *Conn) expireDeferred() {
	c.pipeline.mu.Lock()
	c.pipeline.stopTimer()
	c.pipeline.mu.Unlock()
	c.SendReady()
}

// sendDeferred writes replies until none is due. What the socket does not take at once is left to a new
// goroutine: the caller may be serving a follower, which a slow producer must not delay.
func (c *Conn) sendDeferred() {
	for c.takeBatch() {
		buf := newBuffer(smallBuffer)
		out := c.encodeBatch(buf.b[:0])
		if rest := out[c.tryWrite(nil, nil, out):]; len(rest) > 0 {
			c.srv.wg.Go(func() {
				c.pipeline.blocked.Store(true)
				if c.writeAside(rest) != nil {
					c.kill()
				}
				c.pipeline.blocked.Store(false)
				c.finishBatch(buf)
				c.sendDeferred()
			})
			return
		}
		c.finishBatch(buf)
	}
}

// takeBatch moves the replies that are due into batch. If there are none, the caller stops being the sender.
func (c *Conn) takeBatch() bool {
	p := &c.pipeline
	p.mu.Lock()
	defer p.mu.Unlock()
	n := c.countDue()
	p.batch = append(p.batch[:0], p.queue[:n]...)
	p.queue = slices.Delete(p.queue, 0, n)
	p.sending = n > 0
	return p.sending
}

func (c *Conn) encodeBatch(b []byte) []byte {
	now, metrics := time.Now(), c.srv.cfg.Metrics
	for i := range c.pipeline.batch {
		d, start := &c.pipeline.batch[i], len(b)
		b = d.reply.AppendBody(appendReplyHeader(b, d.key, d.version, d.correlationID))
		binary.BigEndian.PutUint32(b[start:], uint32(len(b)-start-4))
		metrics.Requests[d.key].Count.Inc()
		metrics.Requests[d.key].Total.ObserveDuration(now.Sub(d.received))
	}
	metrics.ReplyBytes.Add(int64(len(b)))
	c.last.Store(c.srv.ticks(now))
	return b
}

func (c *Conn) finishBatch(buf *buffer) {
	p, retained := &c.pipeline, 0
	for i := range p.batch {
		retained += p.batch[i].memory.bytes
		c.srv.budget.release(&p.batch[i].memory)
	}
	clear(p.batch)
	buf.free()
	p.retained.Add(-int64(retained))
	p.count.Add(-int32(len(p.batch)))
	c.signal()
}

// mayServe reports whether the request in frame can be served now. Those of APIs that are not Pipelined wait
// for all earlier replies, so that, for example, an EndTxn never overtakes the commit of a Produce.
func (c *Conn) mayServe(frame []byte) bool {
	if c.pipeline.empty() || len(frame) < 4 {
		return true
	}
	api := c.table.find(int16(binary.BigEndian.Uint16(frame)), int16(binary.BigEndian.Uint16(frame[2:])))
	return api != nil && api.Pipelined && c.pipeline.hasRoom()
}

// awaitOneDeferred blocks until one more deferred reply is sent, if there is any.
func (c *Conn) awaitOneDeferred() { c.awaitDeferred(max(c.pipeline.count.Load()-1, 0)) }

// awaitDeferred blocks the connection's goroutine until at most limit deferred replies are left. It may move
// the read buffer.
func (c *Conn) awaitDeferred(limit int32) {
	p := &c.pipeline
	if p.count.Load() <= limit {
		return
	}
	c.trimReadBuffer()
	c.waiting.Store(true)
	c.parked.Store(true)
	for p.count.Load() > limit {
		if c.dead.Load() {
			c.SendReady()
		}
		<-c.wake
	}
	c.parked.Store(false)
	c.waiting.Store(false)
}

// closePipeline drops the deferred replies of a connection that has ended.
func (c *Conn) closePipeline() {
	if c.HasDeferred() {
		c.stopWriting()
	}
	c.expireDeferred()
	c.awaitDeferred(0)
}
