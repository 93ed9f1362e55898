package share

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
)

func TestResetCheck_ComparesTheStoredStateAfterAPause(t *testing.T) {
	for name, tc := range map[string]struct {
		code     kerr.Code
		epoch    int32
		start    int64
		replaced bool
	}{
		"unchanged":              {kerr.None, 1, 10, false},
		"the leader's own write": {kerr.None, 1, 15, false},
		"a reset":                {kerr.None, 2, 10, true},
		"created again, earlier": {kerr.None, 1, 9, true},
		"created again, later":   {kerr.None, 1, 16, true},
		"no answer":              {kerr.CoordinatorNotAvailable, 0, 0, false},
	} {
		var c ResetCheck
		opened, p := time.Unix(1000, 0), &Partition{storedStart: 10}
		if c.OnFetch(opened, opened, nil) || c.OnFetch(opened.Add(time.Second), opened, p) {
			t.Fatal("an active group is checked")
		}
		c.OnWrite(&Plan{Start: 15})
		later := opened.Add(time.Minute)
		if !c.OnFetch(later, opened, p) || !c.Pending() || c.OnFetch(later, opened, p) {
			t.Fatal("a pause does not cause exactly one check")
		}
		answer := &Answer{Code: tc.code}
		answer.State.StateEpoch, answer.State.StartOffset = tc.epoch, tc.start
		if c.OnSummary(later, answer, 1) != tc.replaced || c.Pending() {
			t.Errorf("%s: want replaced=%v, and the check ended", name, tc.replaced)
		}
	}
}
