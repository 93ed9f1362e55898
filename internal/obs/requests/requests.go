// Package requests keeps the trace that Kafka requests leave on a node: how many there were, where their time
// went, and with which error codes they were answered. Package wire feeds it.
//
// A request that succeeds costs a few atomic additions, and no lock or allocation. The counters that every
// request writes are sharded. The phases are not, because a busy connection times few of its requests.
package requests

import (
	"math/rand/v2"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/obs"
)

// Phase is a part of a request's time. Queue, Local and Remote add up to the total time.
// Unlike in Apache Kafka, the second read of a Fetch that has waited counts as Remote. Of several immediate
// replies that share a write, only one has its sending timed.
type Phase int

// The phases, as in Apache Kafka's RequestMetrics.
const (
	Queue         Phase = iota // from its arrival until its handler starts
	Local                      // in its handler
	Remote                     // from the handler's return until the reply is ready
	ResponseQueue              // until the reply's write begins
	ResponseSend               // until the socket has taken the reply
	Throttle                   // the delay that a quota imposes after the reply
	PhaseCount
)

// Times holds the durations of one kind of request.
type Times struct {
	TotalTime obs.Histogram // from the arrival of a request until its reply is ready
	Phases    [PhaseCount]obs.Histogram
}

// codeSlots is the number of error codes that can be counted. They begin at -1.
const codeSlots = 160

// Metrics holds the counters of one API. The zero value is ready to use.
type Metrics struct {
	Times
	Count obs.ShardedCounter
	codes [codeSlots]obs.ShardedCounter
}

// Answered counts a request whose reply became ready after the time total, and ends its phase Remote.
func (m *Metrics) Answered(t *Timer, received time.Time, total time.Duration) {
	m.Count.Inc()
	m.TotalTime.ObserveSharded(total)
	if t.Subset != nil {
		t.Subset.TotalTime.ObserveSharded(total)
	}
	if t.Weight > 0 {
		t.Advance(Remote, total-t.Since.Sub(received))
	}
}

// Code returns the counter of an error code. An unknown code counts as UNKNOWN_SERVER_ERROR.
func (m *Metrics) Code(code kerr.Code) *obs.ShardedCounter {
	if code != kerr.None && code.String() == kerr.UnknownServerError.String() {
		code = kerr.UnknownServerError
	}
	return &m.codes[code-kerr.UnknownServerError]
}

// Codes yields the error codes that have occurred, and their counts.
func (m *Metrics) Codes(yield func(kerr.Code, int64) bool) {
	for i := range m.codes {
		if n := m.codes[i].Load(); n > 0 && !yield(kerr.UnknownServerError+kerr.Code(i), n) {
			return
		}
	}
}

// Timing the phases takes several clock readings, which a stream of small requests would notice. So among the
// requests that arrive within busyGap of their predecessor, one in busyWeight is timed, and counts busyWeight
// times. The choice is random and precedes the request, so sums and quantiles have no bias.
const (
	busyGap    = 20 * time.Millisecond
	busyWeight = 16
)

// SampleWeight returns the Timer.Weight for a request of a frequent API. gap is the time since the arrival of
// the connection's previous request.
func SampleWeight(gap time.Duration) int64 {
	switch {
	case gap >= busyGap:
		return 1
	case rand.Uint32()%busyWeight == 0:
		return busyWeight
	}
	return 0
}

// Timer divides one request's time into phases. The zero value records nothing.
type Timer struct {
	Times  *Times    // of the request's API
	Subset *Times    // also gets the durations, unless it is nil
	Weight int64     // the number of requests that this one stands for; 0 if it is not timed
	Since  time.Time // when the current phase began
}

// End ends a phase now, and begins the next. It reads the clock only if the request is timed.
func (t *Timer) End(p Phase) {
	if t.Weight > 0 {
		t.Advance(p, time.Since(t.Since))
	}
}

// SentAtOnce ends the last phases of a reply whose write began as soon as it was ready.
func (t *Timer) SentAtOnce() {
	if t.Weight > 0 {
		t.Observe(ResponseQueue, 0)
		t.End(ResponseSend)
	}
}

// Advance ends a phase that took d, and begins the next.
func (t *Timer) Advance(p Phase, d time.Duration) {
	t.Observe(p, d)
	t.Since = t.Since.Add(d)
}

// Observe records the duration of a phase of a timed request.
func (t *Timer) Observe(p Phase, d time.Duration) {
	t.Times.Phases[p].ObserveN(d.Microseconds(), t.Weight)
	if t.Subset != nil {
		t.Subset.Phases[p].ObserveN(d.Microseconds(), t.Weight)
	}
}
