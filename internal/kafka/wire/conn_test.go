package wire

import (
	"bytes"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/security/sasl"
)

func TestWakeup_KeepsASignalThatPrecedesTheWait(t *testing.T) {
	var w wakeup
	w.init()
	w.signal()
	if n := len(w.ch); n != 0 {
		t.Errorf("signal() before arm() left %d signals; want 0", n)
	}
	w.arm()
	w.signal()
	w.signal()
	if n := len(w.ch); n != 1 {
		t.Errorf("two calls of signal() after arm() left %d signals; want 1", n)
	}
}

func TestReader_KeepsItsBytesWhileItsBufferGrows(t *testing.T) {
	srv := new(Server)
	srv.budget.init(testBudget)
	var r reader
	r.init(srv)
	want := frame(keyEcho, 0, 1, bytes.Repeat([]byte("0123456"), 10_000))
	for rest := want; len(rest) > 0; {
		if !r.isEmpty() && !r.tryMakeRoom() {
			t.Fatalf("tryMakeRoom() = false with %d bytes left; want true", len(rest))
		}
		n := copy(r.space(), rest)
		if n == 0 {
			t.Fatalf("space() is empty with %d bytes left; want room", len(rest))
		}
		rest = rest[n:]
		r.recordRead(n)
		r.recordPartialFrame(len(want), false)
		if used := srv.MemoryUsed(); used != int64(len(r.buffer.b)) {
			t.Fatalf("MemoryUsed() = %d; want the buffer's %d bytes", used, len(r.buffer.b))
		}
	}
	if got := r.buffered(); !bytes.Equal(got, want) {
		t.Errorf("buffered() = %.40q (%d bytes); want %.40q (%d)", got, len(got), want, len(want))
	}
	r.recordCompleteFrame(len(want), true)
	r.consumeFrame(len(want))
	r.trim()
	if used := srv.MemoryUsed(); used != 0 || r.hasBuffer() {
		t.Errorf("after trim(), MemoryUsed() = %d and hasBuffer() = %t; want 0 and false", used, r.hasBuffer())
	}
}

func TestReplier_MustFlushWhileItHoldsAReservation(t *testing.T) {
	var b budget
	b.init(testBudget)
	var r replier
	r.init(&b)
	r.expect(fetchTraffic, 2*maxShortReplyBytes)
	if reserved := r.tryReserve(); !reserved || !r.mustFlush() {
		t.Errorf("tryReserve() = %t, mustFlush() = %t; want both true", reserved, r.mustFlush())
	}
	r.release()
	if b.used() != 0 || r.mustFlush() {
		t.Errorf("after release(), used() = %d and mustFlush() = %t; want 0 and false", b.used(), r.mustFlush())
	}
}

func TestWaiter_GivesOneGoroutineTheRightToResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w waiter
		var wake wakeup
		var closing, reclaimed atomic.Bool
		wake.init()
		wantClaim := func(when string, want bool) {
			t.Helper()
			w.requestResume()
			if got := w.tryClaim(&closing); got != want {
				t.Fatalf("tryClaim() %s = %t; want %t", when, got, want)
			}
		}
		wantClaim("before offer()", false)
		w.offer()
		wantClaim("after offer()", true)
		wantClaim("after another claim", false)

		go func() {
			w.reclaim(&wake)
			reclaimed.Store(true)
		}()
		synctest.Wait()
		if reclaimed.Load() {
			t.Error("reclaim() returned during another goroutine's claim; want it to wait")
		}
		w.offer()
		wake.signal()
		synctest.Wait()
		wantClaim("after reclaim()", false)
	})
}

func TestWaiter_ResumesOnceForAWatchedNextRequest(t *testing.T) {
	var w waiter
	notice := func() bool {
		w.noticeNextRequest()
		return w.takeResumeRequest()
	}
	unwatched := notice()
	w.watchNextRequest()
	first := notice()
	second := notice()
	if unwatched || !first || second {
		t.Errorf("noticeNextRequest() asked for a resume: unwatched %t, watched %t, again %t; want false, true, false",
			unwatched, first, second)
	}
}

func TestLogin_LimitsEveryAuthenticationUntilItSucceeds(t *testing.T) {
	srv := &Server{cfg: Config{MaxFrame: 1000}, startTime: time.Now()}
	security := &Security{
		Mechanisms: []sasl.Mechanism{{Name: "PLAIN"}}, MaxFrameBeforeAuth: 100, AuthTimeout: time.Minute,
	}
	var l login
	wantLimited := func(after string, want bool) {
		t.Helper()
		if l.isInProgress() != want || l.allowsFrameSize(101) == want {
			t.Errorf("after %s, isInProgress() = %t and allowsFrameSize(101) = %t; want %t and %t",
				after, l.isInProgress(), l.allowsFrameSize(101), want, !want)
		}
	}
	l.init(srv, func() *Security { return security })
	wantLimited("init()", true)
	l.succeed(srv)
	wantLimited("succeed()", false)
	l.beginReauth(srv, time.Now())
	wantLimited("beginReauth()", true)
}
