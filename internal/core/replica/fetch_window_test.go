package replica

import (
	"testing"
	"time"
)

// exchange notes one request and its response, and returns the time afterwards.
func exchange(w *FetchWindow, now time.Time, roundTrip time.Duration, timing FetchTiming) time.Time {
	w.OnSend(now)
	now = now.Add(roundTrip + timing.Waited)
	w.OnResponse(now, now, timing)
	return now
}

var recordsHaveWaited = FetchTiming{Supported: true, Bytes: 100}

func TestFetchWindow_PipelinesOnlyToADistantLoadedLeader(t *testing.T) {
	const near, far = 100 * time.Microsecond, 20 * time.Millisecond
	var w FetchWindow
	now := t0
	for _, step := range []struct {
		name      string
		roundTrip time.Duration
		timing    FetchTiming
		want      bool
	}{
		{"near", near, recordsHaveWaited, false},
		{"moved away", far, recordsHaveWaited, true},
		{"lightly loaded", far, FetchTiming{Supported: true, Bytes: 100, Waited: far}, false},
		{"Apache", far, FetchTiming{Bytes: 100}, false},
		{"Kalda again", far, recordsHaveWaited, true},
		{"moved near", near, recordsHaveWaited, false},
	} {
		for end := now.Add(3 * roundTripLifetime); now.Before(end); {
			now = exchange(&w, now, step.roundTrip, step.timing)
		}
		if got := w.Pipelines(now); got != step.want {
			t.Errorf("%s: Pipelines() = %v; want %v", step.name, got, step.want)
		}
	}
}

func TestFetchWindow_NextSend(t *testing.T) {
	const interval, never = 2 * time.Millisecond, -1
	const roundTrip = fetchesPerRoundTrip * interval
	for _, x := range []struct {
		name           string
		inFlight       int
		after          time.Duration
		hasNews, syncs bool
		maxBytes       int
		want           time.Duration
	}{
		{"nothing in flight", 0, 0, false, false, 1e6, 0},
		{"spread", 3, interval / 4, false, false, 1e6, interval * 3 / 4},
		{"acknowledgement", 3, 0, true, false, 1e6, 0},
		{"too many requests", MaxFetchesInFlight, 0, true, false, 1e6, never},
		{"too many bytes", 3, 0, true, false, 300, never},
		{"never waits behind a long poll", 1, 0, true, false, 1, 0},
		{"load has ended", 1, time.Second, false, false, 1e6, never},
		{"responses are queued", 2, 2 * roundTrip, true, false, 1e6, interval},
		{"one may be queued", 1, 2 * roundTrip, true, false, 1e6, 0},
		{"unless it costs a sync", 1, 2 * roundTrip, true, true, 1e6, interval},
	} {
		w := FetchWindow{Syncs: x.syncs}
		now := exchange(&w, t0, roundTrip, recordsHaveWaited)
		for range x.inFlight {
			w.OnSend(now)
		}
		got, ok := w.NextSend(now.Add(x.after), x.hasNews, x.maxBytes)
		if !ok {
			got = never
		}
		if got != x.want {
			t.Errorf("%s: %v, want %v", x.name, got, x.want)
		}
		w.Abandon()
		if w.Pipelines(now) {
			t.Errorf("%s: pipelines on a new connection", x.name)
		}
	}
}

func TestFetchWindow_LargeResponsesMayWaitARoundTripForTheLink(t *testing.T) {
	const roundTrip = 20 * time.Millisecond
	var w FetchWindow
	now := exchange(&w, t0, roundTrip, FetchTiming{Supported: true, Bytes: 1 << 20})
	w.OnSend(now)
	w.OnSend(now)
	for after, want := range map[time.Duration]bool{2 * roundTrip: true, 3 * roundTrip: false} {
		wait, ok := w.NextSend(now.Add(after), true, 20<<20)
		if sends := ok && wait == 0; sends != want {
			t.Errorf("after %v: sends = %v", after, sends)
		}
	}
}
