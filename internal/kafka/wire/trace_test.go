package wire

import (
	"math"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/obs/requests"
	"github.com/kalda/kalda/internal/transport/memnet"
)

func TestWaitsAreTimedInTheirPhase(t *testing.T) {
	inMemory(t, func(t *testing.T, f *fixture) {
		c := f.dial()
		c.send(append(frame(keyHandOver, 0, 1, nil), frame(keyDefer, 0, 2, nil)...))
		r := <-f.unanswered
		time.Sleep(time.Second)
		r.Mute(2 * time.Second)
		r.Reply(&kmsg.HeartbeatResponse{ErrorCode: int16(kerr.FencedInstanceID)})
		c.readReply(1)
		deferred := <-f.deferred
		time.Sleep(4 * time.Second)
		deferred.complete(nil)
		c.readReply(2)
		synctest.Wait()

		m := f.cfg.Metrics
		for key, seconds := range map[int][requests.PhaseCount]float64{
			keyHandOver: {requests.Remote: 1, requests.Throttle: 2},
			keyDefer:    {requests.Queue: 3, requests.Remote: 4},
		} {
			for phase, want := range seconds {
				if h := &m.Requests[key].Phases[phase]; h.Count() != 1 || math.Round(float64(h.Sum())/1e6) != want {
					t.Errorf("API %d, phase %d has %d observations of %d us; want one of %v s",
						key, phase, h.Count(), h.Sum(), want)
				}
			}
		}
		if m.QuotaWaits.Load() != 1 || m.DeferredTime.Sum() != 4e6 {
			t.Errorf("QuotaWaits = %d, DeferredTime = %d us; want 1 and 4 s", m.QuotaWaits.Load(), m.DeferredTime.Sum())
		}
		for _, want := range []string{`its quota" client=test`, `api=Heartbeat error=FENCED_INSTANCE_ID cause="another member`} {
			if !strings.Contains(f.logs.String(), want) {
				t.Errorf("the log lacks %s:\n%s", want, f.logs)
			}
		}
	})
}

func TestConnectionLimitLeavesATrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startServer(t, Config{Network: memnet.New().Host("h"), MaxConns: 1})
		f.dial()
		time.Sleep(time.Second)
		if f.cfg.Metrics.ConnectionWaits.Load() != 1 || !strings.Contains(f.logs.String(), "max.connections") {
			t.Errorf("the wait is not counted, or not logged:\n%s", f.logs)
		}
		if !strings.Contains(f.logs.String(), "kalda.memory.limit") {
			t.Errorf("the log does not name the memory limit, which may have lowered MaxConns:\n%s", f.logs)
		}
	})
}

// tracedProduce returns a function that does what error codes and phases add to a Produce that arrives gap
// after its predecessor.
func tracedProduce(gap time.Duration) func() {
	c := &Conn{srv: &Server{cfg: Config{Metrics: new(Metrics)}}, table: new(Table)}
	r := &Request{Conn: c, Received: time.Now(), api: &API{Serve: func(r *Request) {
		trace := r.Trace()
		trace.Succeeded(1)
		timer := r.takeTimer()
		if timer.Weight > 0 {
			timer.Advance(requests.Remote, 0)
		}
		timer.End(requests.ResponseQueue)
		timer.End(requests.ResponseSend)
	}}}
	r.state.Store(requestAnswered)
	previous := r.Received.Add(-gap)
	return func() {
		c.lastRequestTime = previous
		c.serveRequest(r)
	}
}

func TestTracingDoesNotAllocate(t *testing.T) {
	if n := testing.AllocsPerRun(100, tracedProduce(time.Second)); n != 0 {
		t.Errorf("serveRequest() made %v allocations; want 0", n)
	}
}

// BenchmarkProduceTrace is the part of package broker's BenchmarkProduce that error codes and phases take.
func BenchmarkProduceTrace(b *testing.B) {
	for name, gap := range map[string]time.Duration{"busy connection": 0, "quiet connection": time.Second} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			serve := tracedProduce(gap)
			for b.Loop() {
				serve()
			}
		})
	}
}

func TestCodeCountsCountEveryCodeAndLogItOnce(t *testing.T) {
	inMemory(t, func(t *testing.T, f *fixture) {
		c := f.dial()
		c.send(frame(keyHandOver, 0, 1, nil))
		r := <-f.unanswered
		var codes CodeCounts
		for i, code := range []kerr.Code{0, kerr.ListenerNotFound, 0, kerr.ListenerNotFound, kerr.ListenerNotFound} {
			codes.Add(code, func() string { return "orders-" + strconv.Itoa(i) })
		}
		trace := r.Trace()
		trace.Count(&codes)
		r.ReplyRaw(func(b []byte) []byte { return b })
		c.readReply(1)
		m := &f.cfg.Metrics.Requests[keyHandOver]
		if none, refused := m.Code(kerr.None).Load(), m.Code(kerr.ListenerNotFound).Load(); none != 2 || refused != 3 {
			t.Errorf("%d successes and %d errors, want 2 and 3", none, refused)
		}
		if logs := f.logs.String(); strings.Count(logs, "orders-") != 1 || !strings.Contains(logs, "orders-1") {
			t.Errorf("the log should name only the first partition:\n%s", logs)
		}
	})
}
