package mirror

import (
	"testing"
	"time"
)

func TestWindowFollowsTheRoundTrip(t *testing.T) {
	var b FetchBudget
	var sent time.Time
	for _, step := range []struct {
		roundTrip time.Duration
		window    int
	}{{time.Millisecond, minWindowBytes}, {50 * time.Millisecond, maxWindowBytes}, {time.Millisecond, minWindowBytes}} {
		for range 200 {
			b.OnFetched(1, sent, sent.Add(step.roundTrip))
		}
		size := b.Reserve(MaxFetchBytes, 4, 4)
		b.Release(size)
		if size != step.window/4 {
			t.Errorf("at %v, a fetch asks for %d bytes, want %d", step.roundTrip, size, step.window/4)
		}
	}
}
