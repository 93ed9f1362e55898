package wire

import (
	"errors"
	"io"
	"os"
	"time"
)

// While a request waits for its answer, the connection's goroutine serves no other, but it blocks in the read
// for the next one. The goroutine that makes the answer, an appender or a coordinator, also writes it. So an
// answer does not wake the connection's goroutine, which the client's next bytes will do anyway. Only ranges
// of files, and what the socket does not take at once, are left to it.

// Conn.turn says which goroutine may run the waiting request's resume function.
const (
	turnOwn   int32 = iota // only the connection's goroutine
	turnFree               // any goroutine that takes the turn
	turnTaken              // the goroutine that is running it now
)

// await sends the earlier replies and waits until r is answered. It returns false if the connection ended.
func (c *Conn) await(r *Request) bool {
	if r.state.CompareAndSwap(pending, flushing) { // Otherwise the answer is being appended to those replies.
		if c.flush() != nil {
			c.dead.Store(true)
		}
		c.trimReadBuffer()
		r.state.CompareAndSwap(flushing, pending)
	}
	c.waiting.Store(true)
	c.awaited = r
	for r.state.Load() != done {
		c.turn.Store(turnFree)
		c.waitForEvent(r)
		c.takeTurn()
		switch {
		case c.dead.Load():
			c.abandon(r)
			return false
		case c.woken.Swap(false) && r.resume != nil && r.state.Load() == pending && c.reserveReply():
			c.resume(r)
		}
	}
	c.waiting.Store(false)
	c.notReading.Store(false)
	if r.resume != nil && c.timer != nil {
		c.timer.Stop()
	}
	if len(r.late.B) > 0 {
		c.ensureReplyBuffer()
		c.out.moveFrom(&r.late)
	}
	return !c.dead.Load()
}

// resume runs r's resume function. The caller has the turn, and has reserved memory for the reply.
func (c *Conn) resume(r *Request) {
	r.resume(r)
	if c.replyEstimate > 0 && r.state.Load() == pending {
		c.srv.budget.release(&c.replyMemory)
	}
}

// waitForEvent waits until r is answered or woken, the client sends something, or the connection ends.
func (c *Conn) waitForEvent(r *Request) {
	canRead := c.r == c.w && !c.readClosed
	c.notReading.Store(!canRead)
	if canRead {
		c.listening.Store(true)
		state := r.state.Load()
		if state == pending && !c.woken.Load() && !c.dead.Load() {
			c.listen()
		}
		c.listening.Store(false)
		if state != replying { // A replier that did not see us listening will signal.
			return
		}
	}
	c.parked.Store(true)
	if r.state.Load() != done && !c.woken.Load() && !c.dead.Load() {
		<-c.wake
	}
	c.parked.Store(false)
}

// listen reads what the client sends while its last request still waits.
func (c *Conn) listen() {
	switch err := c.fill(); {
	case err == nil:
	case errors.Is(err, io.EOF): // The client may still be waiting for the answer.
		c.readClosed = true
		c.reportHangUp()
	default:
		c.dead.Store(true)
	}
}

// takeTurn ends the time in which others may resume the request.
func (c *Conn) takeTurn() {
	for !c.turn.CompareAndSwap(turnFree, turnOwn) {
		c.parked.Store(true)
		if c.turn.Load() == turnTaken {
			<-c.wake
		}
		c.parked.Store(false)
	}
}

// Wake makes the waiting request's resume run, on the connection's goroutine. See Request.Park.
func (c *Conn) Wake() {
	c.woken.Store(true)
	c.interrupt()
}

// Resume is Wake, but runs resume on the caller's goroutine if it can. The caller must hold no lock that
// resume may want, or that others mustn't wait long for.
func (c *Conn) Resume() { c.Offer(nil) }

// Offer is Resume, and gives resume something that it may use while it runs, if it runs here: see
// Request.Offered.
func (c *Conn) Offer(what any) {
	c.woken.Store(true)
	for c.woken.Load() && !c.dead.Load() && c.turn.CompareAndSwap(turnFree, turnTaken) {
		c.woken.Store(false)
		lacksMemory := false
		if r := c.awaited; r.resume != nil && r.state.Load() == pending {
			if lacksMemory = !c.tryReserveReply(); !lacksMemory {
				c.offered = what
				c.resume(r)
				c.offered = nil
			}
		}
		c.turn.Store(turnFree)
		if lacksMemory { // Only the connection's goroutine may wait for it.
			c.Wake()
			return
		}
		c.signal()
	}
}

// interrupt makes the connection's goroutine check its state, whether it waits in a read or on wake.
func (c *Conn) interrupt() {
	if c.listening.Load() {
		c.interruptRead()
	}
	c.signal()
}

// wasInterrupted reports whether a read ended because of interrupt.
func (c *Conn) wasInterrupted(err error) bool {
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	_ = c.nc.SetReadDeadline(time.Time{})
	return !c.draining.Load()
}

// signal wakes the connection's goroutine if it waits on wake.
func (c *Conn) signal() {
	if c.parked.Load() {
		select {
		case c.wake <- struct{}{}:
		default:
		}
	}
}

// abandon gives up r. If another goroutine is writing its answer, abandon waits for that.
func (c *Conn) abandon(r *Request) {
	c.gone = true
	if r.resume != nil && r.state.Load() == pending {
		r.resume(r)
	}
	if r.state.CompareAndSwap(pending, abandoned) {
		return
	}
	for r.state.Load() == replying {
		c.parked.Store(true)
		if r.state.Load() == replying {
			<-c.wake
		}
		c.parked.Store(false)
	}
	r.late.discard()
}

// sendDirect writes a short reply in c.out from the goroutine that made it. It returns false if something is
// left for the connection's goroutine to write.
func (c *Conn) sendDirect() bool {
	o := &c.out
	size := len(o.B) + len(o.borrowed)
	if len(o.files) > 0 || size > shortReply || c.HasDeferred() {
		return false
	}
	n := c.tryWrite(o.B[:o.borrowedAt], o.borrowed, o.B[o.borrowedAt:])
	c.srv.cfg.Metrics.ReplyBytes.Add(int64(n))
	if n < size {
		o.copyBorrowed()
		o.B = append(o.B[:0], o.B[n:]...)
		return false
	}
	c.releaseReplyBuffer()
	return true
}
