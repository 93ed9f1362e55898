package wire

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const deferTimeout = time.Hour // longer than a connection may be idle

// testReply is a DeferredReply that becomes ready when the test calls complete.
type testReply struct {
	conn    *Conn
	body    atomic.Pointer[[]byte]
	encoded atomic.Int32
}

func (d *testReply) Ready() bool { return d.body.Load() != nil }

func (d *testReply) AppendBody(dst []byte) []byte {
	d.encoded.Add(1)
	if !d.Ready() {
		return append(dst, "timed out"...)
	}
	return append(dst, *d.body.Load()...)
}

func (d *testReply) complete(body []byte) {
	d.body.Store(&body)
	d.conn.SendReady()
}

// serveDeferred echoes a body that begins with a non-zero byte at once, and defers the reply to any other.
func (f *fixture) serveDeferred(r *Request) {
	if len(r.Body) > 0 && r.Body[0] != 0 {
		r.ReplyRaw(func(b []byte) []byte { return append(b, r.Body...) })
		return
	}
	d := &testReply{conn: r.Conn}
	r.Defer(d, time.Now().Add(deferTimeout), 100)
	f.deferred <- d
}

func TestPipelineKeepsTheOrderOfMixedRequests(t *testing.T) {
	onEveryNetwork(t, func(t *testing.T, f *fixture) {
		const requests = 2000
		var frames []byte
		var completers sync.WaitGroup
		random := rand.New(rand.NewPCG(1, 1))
		for i := range int32(requests) {
			switch random.IntN(20) {
			case 0:
				frames = append(frames, frame(keyEcho, 0, i, []byte("ok"))...)
			case 1:
				frames = append(frames, frame(keyDefer, 0, i, []byte("ok"))...)
			default:
				frames = append(frames, frame(keyDefer, 0, i, nil)...)
				completers.Go(func() { (<-f.deferred).complete([]byte("ok")) })
			}
		}
		c := f.dial()
		c.send(frames)
		for i := range int32(requests) {
			if got := c.readReply(i); string(got) != "ok" {
				t.Fatalf("readReply(%d) = %q; want ok", i, got)
			}
		}
		completers.Wait()
	})
}

func TestPipelineIsBounded(t *testing.T) {
	inMemory(t, func(t *testing.T, f *fixture) {
		f.dial().send(bytes.Repeat(frame(keyDefer, 0, 1, nil), 2*maxDeferred))
		for range 2 {
			if synctest.Wait(); len(f.deferred) != maxDeferred {
				t.Fatalf("%d requests are outstanding, want %d", len(f.deferred), maxDeferred)
			}
			(<-f.deferred).complete(nil)
		}
	})
}

func TestOtherRequestsWaitForDeferredReplies(t *testing.T) {
	inMemory(t, func(t *testing.T, f *fixture) {
		f.dial().send(slices.Concat(frame(keyDefer, 0, 1, nil), frame(keyHandOver, 0, 2, nil)))
		if synctest.Wait(); len(f.unanswered) > 0 {
			t.Fatal("a request overtook a deferred reply")
		}
		(<-f.deferred).complete(nil)
		<-f.unanswered
	})
}

func TestDeferredRepliesTimeOutOnAHalfClosedConnection(t *testing.T) {
	inMemory(t, func(t *testing.T, f *fixture) {
		c, start := f.dial(), time.Now()
		_ = c.SetDeadline(time.Time{})
		c.send(frame(keyDefer, 0, 0, nil))
		time.Sleep(deferTimeout / 2)
		c.send(frame(keyDefer, 0, 1, nil))
		_ = c.Conn.(halfCloser).CloseWrite()
		for i, want := range []time.Duration{deferTimeout, deferTimeout * 3 / 2} {
			if got := c.readReply(int32(i)); string(got) != "timed out" || time.Since(start) != want {
				t.Errorf("readReply(%d) = %q after %v; want a timeout after %v", i, got, time.Since(start), want)
			}
		}
	})
}

func TestSendReadyDoesNotWaitForTheClient(t *testing.T) {
	onEveryNetwork(t, func(t *testing.T, f *fixture) {
		c, long := f.dial(), make([]byte, 16<<20)
		c.send(bytes.Repeat(frame(keyDefer, 0, 1, nil), 3))
		replies := []*testReply{<-f.deferred, <-f.deferred, <-f.deferred}
		replies[0].complete(long)
		replies[1].complete(long)
		if got := c.readReply(1); len(got) != len(long) {
			t.Errorf("readReply() returned %d bytes; want %d", len(got), len(long))
		}
		f.Shutdown(context.Background())
		for i, d := range replies {
			if n := d.encoded.Load(); n != 1 {
				t.Errorf("AppendBody of reply %d was called %d times; want once", i, n)
			}
		}
	})
}
