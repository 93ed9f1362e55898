package tier

import (
	"testing"
	"time"
)

func TestRetries_FailingCopiesTakeTurnsUntilOneSucceeds(t *testing.T) {
	const partitions, size = 50, 1 << 30
	var r Retries
	failures, attempts, now := make([]int, partitions), 0, time.Unix(0, 0)
	for range 3600 {
		now = now.Add(time.Second)
		for i := range failures {
			if r.Admit(now, failures[i], size) {
				attempts++
				failures[i]++
				r.OnFailure(now, failures[i], size)
			}
		}
		r.OnSuccess(0) // A small segment says nothing about the others.
	}
	if turns := attempts - freeAttempts*partitions; turns != 59 {
		t.Errorf("%d turns in an hour, want 59", turns)
	}
	r.OnSuccess(failures[0])
	for i := range failures {
		if !r.Admit(now, failures[i], size) {
			t.Fatalf("copy %d still waits after a success", i)
		}
	}
}
