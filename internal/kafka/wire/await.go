package wire

import (
	"errors"
	"io"
	"os"
	"time"
)

// This file handles a request whose handler has returned without answering it.
//
// While the request waits, the connection's goroutine serves no other request, but it already blocks in the
// read for the next request. The goroutine that produces the answer, such as one that appends to a log or
// runs a coordinator, also writes the answer to the socket. An answer therefore need not wake the
// connection's goroutine, which wakes anyway when the client sends more bytes. The connection's goroutine is
// woken to write only if the reply is long, contains ranges of files, or is not accepted by the socket at
// once.

// The values of Conn.resumeOwner, which ensures that the waiting request's resume function (the callback that
// its handler passed to Request.Park) runs on one goroutine at a time.
const (
	ownedByConn  int32 = iota // only the connection's goroutine may run the function
	ownedByNone               // the connection's goroutine waits; another may claim the right to run it
	ownedByOther              // another goroutine has claimed that right
)

// waitForAnswer sends the earlier replies and then waits until r is answered. It returns false if the
// connection closed.
func (c *Conn) waitForAnswer(r *Request) bool {
	// If the swap fails, another goroutine has begun to append the answer to the replier, which must not be
	// flushed now.
	if r.state.CompareAndSwap(requestPending, requestFlushing) {
		if c.flushReplies() != nil {
			c.closing.Store(true)
		}
		c.reader.trim()
		r.state.CompareAndSwap(requestFlushing, requestPending)
	}
	c.awaitingReply.Store(true)
	c.waitingRequest = r
	for r.state.Load() != requestAnswered {
		if c.watchesNextRequest && !c.nextRequestWaits && !c.reader.isEmpty() {
			c.nextRequestWaits = true
			c.resumeRequested.Store(true)
		}
		c.resumeOwner.Store(ownedByNone)
		c.waitForEvent(r)
		c.reclaimResume()
		switch {
		case c.closing.Load():
			c.abandon(r)
			return false
		case c.resumeRequested.Swap(false) && r.resume != nil && r.state.Load() == requestPending &&
			c.reserveReply():
			c.runResume(r)
		}
	}
	c.awaitingReply.Store(false)
	c.cannotDetectClose.Store(false)
	if r.resume != nil && c.parkTimer != nil {
		c.parkTimer.Stop()
	}
	if len(r.replyDuringFlush.B) > 0 {
		c.replier.writer().moveFrom(&r.replyDuringFlush)
	}
	return !c.closing.Load()
}

// runResume runs r's resume function, and releases the memory for the reply if r is still unanswered. The
// caller has reserved that memory, and has the right to run the function (see Conn.resumeOwner).
func (c *Conn) runResume(r *Request) {
	r.resume(r)
	if c.replier.needsReservation() && r.state.Load() == requestPending {
		c.replier.cancelReservation()
	}
}

// waitForEvent waits until r is answered or woken, the client sends something, or the connection closes. It
// waits in a read if the read buffer is empty and the client can still send, and otherwise on the wakeup
// channel.
func (c *Conn) waitForEvent(r *Request) {
	canRead := c.reader.isEmpty() && !c.readClosed
	c.cannotDetectClose.Store(!canRead)
	if canRead {
		c.readingWhileWaiting.Store(true)
		state := r.state.Load()
		if state == requestPending && !c.resumeRequested.Load() && !c.closing.Load() {
			c.readWhileWaiting()
		}
		c.readingWhileWaiting.Store(false)
		// In the state requestReplying, wait on the wakeup channel below. The replying goroutine will signal it.
		if state != requestReplying {
			return
		}
	}
	c.wakeup.arm()
	if r.state.Load() != requestAnswered && !c.resumeRequested.Load() && !c.closing.Load() {
		c.wakeup.wait()
	}
	c.wakeup.disarm()
}

// readWhileWaiting reads what the client sends while its last request is still waiting.
func (c *Conn) readWhileWaiting() {
	switch err := c.readMore(); {
	case err == nil:
	case errors.Is(err, io.EOF): // The client may still be waiting for the answer.
		c.readClosed = true
		c.reportHangUp()
	default:
		c.closing.Store(true)
	}
}

// reclaimResume gives the exclusive right to run the resume function back to the connection's goroutine. If
// another goroutine is running the function, reclaimResume waits for the function to return.
func (c *Conn) reclaimResume() {
	for !c.resumeOwner.CompareAndSwap(ownedByNone, ownedByConn) {
		c.wakeup.arm()
		if c.resumeOwner.Load() == ownedByOther {
			c.wakeup.wait()
		}
		c.wakeup.disarm()
	}
}

// Wake makes the waiting request's resume function run on the connection's goroutine. See Request.Park.
func (c *Conn) Wake() {
	c.resumeRequested.Store(true)
	c.interrupt()
}

// Resume is like Wake, but runs the resume function on the caller's goroutine if it can. The caller must hold
// no lock that the function takes, and no lock that other goroutines need promptly.
func (c *Conn) Resume() { c.ResumeWith(nil) }

// ResumeWith is like Resume, and passes a value to the resume function if the function runs on the caller's
// goroutine. The function gets the value from Request.ResumeValue, and must not keep it after returning.
func (c *Conn) ResumeWith(value any) {
	c.resumeRequested.Store(true)
	for c.resumeRequested.Load() && !c.closing.Load() &&
		c.resumeOwner.CompareAndSwap(ownedByNone, ownedByOther) {
		c.resumeRequested.Store(false)
		lacksMemory := false
		if r := c.waitingRequest; r.resume != nil && r.state.Load() == requestPending {
			lacksMemory = !c.replier.tryReserve()
			if !lacksMemory {
				c.resumeValue = value
				c.runResume(r)
				c.resumeValue = nil
			}
		}
		c.resumeOwner.Store(ownedByNone)
		if lacksMemory { // Only the connection's goroutine may wait for memory.
			c.Wake()
			return
		}
		c.wakeup.signal()
	}
}

// interrupt makes the connection's goroutine check its state again, whether it is blocked in a read or on the
// wakeup channel.
func (c *Conn) interrupt() {
	if c.readingWhileWaiting.Load() {
		c.interruptRead()
	}
	c.wakeup.signal()
}

// wasInterrupted reports whether a read failed only because of interrupt, so that the connection can read
// again. It clears the deadline that interrupt has set.
func (c *Conn) wasInterrupted(err error) bool {
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	_ = c.socket.SetReadDeadline(time.Time{})
	return !c.readStopped.Load()
}

// abandon gives up on r because the connection is closing. It runs a parked request's resume function one
// last time, so that the handler can release what it holds. If another goroutine is building the answer,
// abandon waits for it to finish.
func (c *Conn) abandon(r *Request) {
	c.waitAbandoned = true
	if r.resume != nil && r.state.Load() == requestPending {
		r.resume(r)
	}
	if r.state.CompareAndSwap(requestPending, requestAbandoned) {
		return
	}
	for r.state.Load() == requestReplying {
		c.wakeup.arm()
		if r.state.Load() == requestReplying {
			c.wakeup.wait()
		}
		c.wakeup.disarm()
	}
	r.replyDuringFlush.discard()
}

// trySendFromCaller writes a short reply on the goroutine that produced it, without blocking. It returns
// false if something is left for the connection's goroutine to write.
func (c *Conn) trySendFromCaller() bool {
	if !c.replier.fitsOneWrite() || c.HasDeferred() {
		return false
	}
	n := c.tryWrite(c.replier.out.pieces())
	c.countReplyBytes(n)
	return c.replier.dropWritten(n)
}
