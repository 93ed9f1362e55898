package mirror

import (
	"testing"
	"time"
)

func TestFetchBudgetBoundsAllResponses(t *testing.T) {
	for roundTrip, bound := range map[time.Duration]int{time.Millisecond: 20 << 20, time.Second: 40 << 20} {
		var b FetchBudget
		b.OnStored(roundTrip)
		total := 0
		for range 32 {
			size := b.Reserve(MaxFetchBytes, 1, 32)
			total += size
			if size < MinFetchBytes || total > bound {
				t.Fatalf("round trip %v: %d bytes, %d in all", roundTrip, size, total)
			}
		}
	}
}

func TestNextFetchLimitSuitsASlowLink(t *testing.T) {
	if got := NextFetchLimit(4<<20, 8*time.Second); got != 1<<20 {
		t.Fatal(got)
	}
}
