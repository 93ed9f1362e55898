package replica

import (
	"slices"
	"time"
)

const (
	// MaxFetchesInFlight bounds the requests of one fetcher that have no response yet.
	MaxFetchesInFlight = 24
	// fetchesPerRoundTrip is how many requests are spread over a round trip. A record waits at the leader for
	// at most the time between two of them.
	fetchesPerRoundTrip = 12
	// minFetchInterval bounds the CPU time that these requests cost.
	minFetchInterval = time.Millisecond
	// minPipelinedRoundTrip is the distance below which one fetch at a time is faster, because it forms
	// larger batches.
	minPipelinedRoundTrip = 1500 * time.Microsecond
	// loadedRoundTrips is for how many round trips a leader counts as loaded after records have waited there.
	loadedRoundTrips = 4
	// roundTripLifetime is how long the shortest round trip is remembered, at least.
	roundTripLifetime = time.Second
	// maxTimedBytes is the largest response whose transfer is short beside a round trip.
	maxTimedBytes = 64 << 10
)

// FetchWindow decides when a follower sends its next fetch to one leader.
//
// With one fetch at a time, a record that just misses a response waits a round trip for the next request,
// and another for its acknowledgement. So while records wait at a distant leader, the follower spreads
// several requests over each round trip. If its link or its disk is the limit, it lets their number shrink,
// because acknowledgements would queue behind them.
type FetchWindow struct {
	// Syncs means that the follower syncs its logs before each request.
	Syncs bool

	sentAt     []time.Time // of the requests in flight, the oldest first
	receivedAt time.Time   // when the latest response was complete
	lastBytes  int         // of its records
	loadedAt   time.Time   // when a response last had records that had waited for its request

	roundTrip     time.Duration // the shortest in this period and the previous one; 0 if unknown
	periodLowest  time.Duration
	periodStarted time.Time
}

// FetchTiming describes a response.
type FetchTiming struct {
	Supported bool          // The leader has answered tags.Pipeline.
	Waited    time.Duration // for records, at the leader
	Bytes     int           // of records
}

// InFlight returns the number of requests without a response.
func (w *FetchWindow) InFlight() int { return len(w.sentAt) }

// Pipelines reports whether the next request may be followed by others before its response.
func (w *FetchWindow) Pipelines(now time.Time) bool {
	return w.InFlight() > 0 || w.distantAndLoaded(now)
}

func (w *FetchWindow) distantAndLoaded(now time.Time) bool {
	return w.roundTrip >= minPipelinedRoundTrip && now.Sub(w.loadedAt) < loadedRoundTrips*w.roundTrip
}

// OnSend notes a request.
func (w *FetchWindow) OnSend(now time.Time) { w.sentAt = append(w.sentAt, now) }

// Abandon forgets the requests in flight. Pipelining resumes only after the next response, which may come
// from another kind of broker.
func (w *FetchWindow) Abandon() { w.sentAt, w.loadedAt = w.sentAt[:0], time.Time{} }

// OnResponse notes the response to the oldest request, whose first byte arrived at began and whose last one
// now. It returns when that request was sent.
func (w *FetchWindow) OnResponse(began, now time.Time, t FetchTiming) (sent time.Time) {
	sent = w.sentAt[0]
	w.sentAt = slices.Delete(w.sentAt, 0, 1)
	queued := sent.Before(w.receivedAt) && w.lastBytes > maxTimedBytes
	w.receivedAt, w.lastBytes = now, t.Bytes
	if !t.Supported {
		w.roundTrip = 0
		return sent
	}
	if t.Waited == 0 && t.Bytes > 0 {
		w.loadedAt = now
	}
	// A response that has queued behind a large one can only show that the round trip is shorter.
	if sample := max(began.Sub(sent)-t.Waited, 1); !queued || sample < w.roundTrip {
		w.addRoundTrip(now, sample)
	}
	return sent
}

func (w *FetchWindow) addRoundTrip(now time.Time, sample time.Duration) {
	switch {
	case w.roundTrip == 0:
		w.roundTrip, w.periodLowest, w.periodStarted = sample, sample, now
	case now.Sub(w.periodStarted) >= roundTripLifetime:
		w.roundTrip, w.periodLowest, w.periodStarted = min(w.periodLowest, sample), sample, now
	default:
		w.roundTrip, w.periodLowest = min(w.roundTrip, sample), min(w.periodLowest, sample)
	}
}

// NextSend returns how long to wait for a response before sending another request. It returns false if only
// a response ends the wait. hasNews says whether the follower has something to report. About maxBytes of
// responses may be in flight.
func (w *FetchWindow) NextSend(now time.Time, hasNews bool, maxBytes int) (wait time.Duration, ok bool) {
	n := w.InFlight()
	interval := max(w.roundTrip/fetchesPerRoundTrip, minFetchInterval)
	switch {
	case n == 0:
		return 0, true
	case n >= MaxFetchesInFlight, n > 1 && n*w.lastBytes >= maxBytes:
		// The oldest request does not wait for records, because another has followed it.
		return 0, false
	case !hasNews && !w.distantAndLoaded(now):
		return 0, false
	case w.responsesAreQueued(now):
		return interval, true
	case hasNews:
		return 0, true
	}
	return max(w.sentAt[n-1].Add(interval).Sub(now), 0), true
}

// responsesAreQueued reports whether responses are overdue. The follower then reads them first, and
// acknowledges several in one request. One queued response keeps the link busy, unless it costs a sync.
func (w *FetchWindow) responsesAreQueued(now time.Time) bool {
	allowed, margin := 1, w.roundTrip/4
	switch {
	case w.Syncs:
		allowed = 0
	case w.lastBytes > maxTimedBytes: // A response that finds TCP's window full waits up to a round trip.
		margin = w.roundTrip
	}
	return w.InFlight() > allowed && now.Sub(w.sentAt[allowed]) > w.roundTrip+margin
}
