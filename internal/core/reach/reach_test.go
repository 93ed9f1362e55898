package reach

import (
	"testing"
	"time"
)

func TestWait(t *testing.T) {
	type answers = []Outcome
	for name, c := range map[string]struct {
		first, second answers
		elapsed       time.Duration
		waitsFor      int64
	}{
		"all have called":           {answers{Reached}, answers{Unreached, Reached}, 0, 0},
		"dead and old peers":        {answers{Absent}, answers{Unsupported}, 0, 0},
		"one stale cache":           {answers{Reached}, answers{Unreached}, time.Minute, 2},
		"one broken peer":           {answers{Reached}, answers{Unreached}, DissentLimit, 0},
		"nobody can call":           {answers{Absent}, answers{Unreached}, time.Hour, 2},
		"one lost call":             {answers{Reached}, answers{Unreached, Absent}, 0, 2},
		"a peer dies while waiting": {answers{Reached}, answers{Unreached, Absent, Absent}, 0, 0},
		"a live peer is silent":     {answers{Silent}, answers{Reached}, 0, 1},
		"it stays silent":           {answers{Silent}, answers{Reached}, SilenceLimit, 0},
		"a report before silence":   {answers{Silent}, answers{Unreached}, 0, 2},
	} {
		s := NewSurvey(-1)
		for peer, outcomes := range map[int64]answers{1: c.first, 2: c.second} {
			for _, o := range outcomes {
				s.Record(peer, Answer{Outcome: o})
			}
		}
		var got int64
		if w := s.Wait([]int64{1, 2}, c.elapsed); w != nil {
			got = w.Peer
		}
		if got != c.waitsFor {
			t.Errorf("%s: waits for %d, want %d", name, got, c.waitsFor)
		}
	}
}

func TestTheTimeoutEndsEveryWait(t *testing.T) {
	const timeout = 10 * time.Second
	for _, outcome := range []Outcome{Silent, Unreached} {
		s := NewSurvey(timeout)
		s.Record(1, Answer{Outcome: outcome})
		if s.Wait([]int64{1}, timeout-1) == nil || s.Wait([]int64{1}, timeout) != nil {
			t.Errorf("the wait for outcome %d does not end at the timeout", outcome)
		}
	}
}
