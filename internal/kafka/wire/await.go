package wire

import (
	"errors"
	"io"
)

// This file handles a request whose handler has returned without answering it.
//
// While the request waits, the connection's goroutine serves no other request, but it already blocks in the
// read for the next request. The goroutine that produces the answer, such as one that appends to a log or
// runs a coordinator, also writes the answer to the socket. An answer therefore need not wake the
// connection's goroutine, which wakes anyway when the client sends more bytes. The connection's goroutine is
// woken to write only if the reply is long, contains ranges of files, or is not accepted by the socket at
// once.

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
	c.waiter.begin(r)
	for r.state.Load() != requestAnswered {
		if !c.reader.isEmpty() {
			c.waiter.noticeNextRequest()
		}
		c.waiter.offer()
		c.waitForEvent(r)
		c.waiter.reclaim(&c.wakeup)
		if c.closing.Load() {
			c.abandon(r)
			return false
		}
		if c.waiter.takeResumeRequest() && r.isParked() && c.reserveReply() {
			c.runResume(r)
		}
	}
	c.awaitingReply.Store(false)
	c.waiter.end()
	if len(r.replyDuringFlush.B) > 0 {
		c.replier.writer().moveFrom(&r.replyDuringFlush)
	}
	return !c.closing.Load()
}

// runResume runs r's resume function, and releases the memory for the reply if r is still unanswered. The
// caller has reserved that memory, and has the right to run the function (see waiter).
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
	if c.waiter.tryBeginRead(c.reader.isEmpty()) {
		state := r.state.Load()
		if state == requestPending && !c.waiter.resumeRequested.Load() && !c.closing.Load() {
			c.readWhileWaiting()
		}
		c.waiter.endRead()
		// In the state requestReplying, wait on the wakeup channel below. The replying goroutine will signal it.
		if state != requestReplying {
			return
		}
	}
	c.wakeup.arm()
	if r.state.Load() != requestAnswered && !c.waiter.resumeRequested.Load() && !c.closing.Load() {
		c.wakeup.wait()
	}
	c.wakeup.disarm()
}

// readWhileWaiting reads what the client sends while its last request is still waiting.
func (c *Conn) readWhileWaiting() {
	switch err := c.readMore(); {
	case err == nil:
	case errors.Is(err, io.EOF): // The client may still be waiting for the answer.
		c.waiter.noticeHangUp()
		c.reportHangUp()
	default:
		c.closing.Store(true)
	}
}

// Wake makes the waiting request's resume function run on the connection's goroutine. See Request.Park.
func (c *Conn) Wake() {
	c.waiter.requestResume()
	c.interrupt()
}

// Resume is like Wake, but runs the resume function on the caller's goroutine if it can. The caller must hold
// no lock that the function takes, and no lock that other goroutines need promptly.
func (c *Conn) Resume() { c.ResumeWith(nil) }

// ResumeWith is like Resume, and passes a value to the resume function if the function runs on the caller's
// goroutine. The function gets the value from Request.ResumeValue, and must not keep it after returning.
func (c *Conn) ResumeWith(value any) {
	c.waiter.requestResume()
	for c.waiter.tryClaim(&c.closing) {
		lacksMemory := false
		if r := c.waiter.request; r.isParked() {
			lacksMemory = !c.replier.tryReserve()
			if !lacksMemory {
				c.waiter.pass(value)
				c.runResume(r)
				c.waiter.pass(nil)
			}
		}
		c.waiter.offer()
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
	if c.waiter.isReading() {
		c.stream.interruptRead()
	}
	c.wakeup.signal()
}

// abandon gives up on r because the connection is closing. It runs a parked request's resume function one
// last time, so that the handler can release what it holds. If another goroutine is building the answer,
// abandon waits for it to finish.
func (c *Conn) abandon(r *Request) {
	c.waiter.abandon()
	if r.isParked() {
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
	n := c.stream.tryWrite(c.replier.out.pieces())
	c.countReplyBytes(n)
	return c.replier.dropWritten(n)
}
