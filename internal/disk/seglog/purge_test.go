package seglog

import (
	"math"
	"testing"
)

func TestRemovalsOverlapOnlyWhenTheyHaveFallenBehind(t *testing.T) {
	t.Parallel()
	for overdueMs, want := range map[int64]int{0: 1, 6000: 1, 20_000: 2, 60_000: 5, math.MaxInt64: 8} {
		if got := parallelRemovals(overdueMs); got != want {
			t.Errorf("%d ms overdue: %d at once, want %d", overdueMs, got, want)
		}
	}
}
