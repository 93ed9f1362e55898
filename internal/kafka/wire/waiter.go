package wire

import (
	"sync/atomic"
	"time"
)

// waiter holds the state of a request whose handler has returned without answering it. It decides which
// goroutine runs the request's resume function, the callback that the handler passed to Request.Park.
// await.go has the steps of the wait.
//
// Invariant: the resume function runs on one goroutine at a time, and never while Serve does. A goroutine
// runs it, and uses the fields from request to abandoned, only while owner gives it that right.
type waiter struct {
	owner           atomic.Int32 // ownedByConn, ownedByNone or ownedByOther
	resumeRequested atomic.Bool  // the resume function should run; cleared just before it does

	request     *Request         // the request that waits, or that waited last
	value       any              // what Conn.ResumeWith passes to the running resume function; else nil
	timer       *time.Timer      // resumes the request at its deadline; nil until a request has had one
	nextRequest nextRequestState // whether the client's next request resumes this one
	abandoned   bool             // the connection is closing, so no answer will be sent

	// Only the connection's goroutine changes these.
	clientHungUp      bool        // the client has closed its sending side, so there is nothing more to read
	reading           atomic.Bool // the goroutine is in a read, although a request is waiting
	cannotDetectClose atomic.Bool // it waits without reading, so it would miss a close by the client
}

// The values of waiter.owner.
const (
	ownedByConn  int32 = iota // only the connection's goroutine may run the resume function
	ownedByNone               // the connection's goroutine waits; another may claim the right to run it
	ownedByOther              // another goroutine has claimed that right
)

// nextRequestState says what the client's next request means for the request that waits. For each request it
// moves through these values in order.
type nextRequestState uint8

const (
	nextRequestIgnored nextRequestState = iota
	nextRequestWatched                  // the handler has called Request.ResumeOnNextRequest
	nextRequestArrived                  // and the next request has begun to arrive
)

// reset forgets what was asked for the previous request. It is called before each request is served.
func (w *waiter) reset() {
	w.resumeRequested.Store(false)
	w.nextRequest = nextRequestIgnored
}

// begin starts the wait for the answer to r.
func (w *waiter) begin(r *Request) { w.request = r }

// end finishes the wait, once the request is answered.
func (w *waiter) end() {
	w.cannotDetectClose.Store(false)
	if w.request.resume != nil {
		w.stopTimer()
	}
}

// abandon records that the request will never be answered.
func (w *waiter) abandon() { w.abandoned = true }

// watchNextRequest makes noticeNextRequest resume the current request.
func (w *waiter) watchNextRequest() { w.nextRequest = max(w.nextRequest, nextRequestWatched) }

// noticeNextRequest records that another request has begun to arrive. If the handler watches for that, it
// requests a resume, but only the first time.
func (w *waiter) noticeNextRequest() {
	if w.nextRequest == nextRequestWatched {
		w.nextRequest = nextRequestArrived
		w.requestResume()
	}
}

// requestResume asks for the resume function to run. Any goroutine may call it.
func (w *waiter) requestResume() { w.resumeRequested.Store(true) }

// takeResumeRequest reports whether a resume was requested, and clears that request.
func (w *waiter) takeResumeRequest() bool { return w.resumeRequested.Swap(false) }

// offer gives up the caller's right to run the resume function, so that any goroutine can claim it.
func (w *waiter) offer() { w.owner.Store(ownedByNone) }

// tryClaim gives a goroutine other than the connection's the right to run the resume function, if a resume is
// requested and the right is on offer. If it returns true, the caller must call offer afterwards.
func (w *waiter) tryClaim(closing *atomic.Bool) bool {
	if !w.resumeRequested.Load() || closing.Load() || !w.owner.CompareAndSwap(ownedByNone, ownedByOther) {
		return false
	}
	w.resumeRequested.Store(false)
	return true
}

// reclaim gives the right to run the resume function back to the connection's goroutine. If another goroutine
// has claimed it, reclaim waits until that one has called offer and signalled the wakeup.
func (w *waiter) reclaim(wakeup *wakeup) {
	for !w.owner.CompareAndSwap(ownedByNone, ownedByConn) {
		wakeup.arm()
		if w.owner.Load() == ownedByOther {
			wakeup.wait()
		}
		wakeup.disarm()
	}
}

// pass sets the value that the resume function gets from Request.ResumeValue.
func (w *waiter) pass(value any) { w.value = value }

// tryBeginRead reports whether the connection's goroutine can wait in a read, which needs an empty read
// buffer and a client that can still send. If it returns true, the caller must call endRead afterwards.
func (w *waiter) tryBeginRead(bufferIsEmpty bool) bool {
	canRead := bufferIsEmpty && !w.clientHungUp
	w.cannotDetectClose.Store(!canRead)
	if canRead {
		w.reading.Store(true)
	}
	return canRead
}

func (w *waiter) endRead() { w.reading.Store(false) }

// isReading reports whether the connection's goroutine is between tryBeginRead and endRead. Any goroutine may
// call it.
func (w *waiter) isReading() bool { return w.reading.Load() }

// noticeHangUp records that the client has closed its sending side.
func (w *waiter) noticeHangUp() { w.clientHungUp = true }

// startTimer creates the timer, which calls resume after d.
func (w *waiter) startTimer(d time.Duration, resume func()) { w.timer = time.AfterFunc(d, resume) }

// resetTimer makes the timer fire after d instead. It returns false if there is no timer yet.
func (w *waiter) resetTimer(d time.Duration) bool {
	if w.timer == nil {
		return false
	}
	w.timer.Reset(d)
	return true
}

func (w *waiter) stopTimer() {
	if w.timer != nil {
		w.timer.Stop()
	}
}
