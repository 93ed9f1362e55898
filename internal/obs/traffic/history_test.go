package traffic

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// The model keeps every step's count for ever.
func TestHistory_MatchesAModelThatForgetsNothing(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		var ledger Ledger
		partitions := []*Window{{}, {}, {}} // The last one stays idle.
		records := map[int64]int64{}
		for range 200 {
			pause := []int{0, 1, 7, 60, HistorySteps * intervalsPerStep}[random.IntN(5)]
			for range random.IntN(pause+10) * min(pause, 1) {
				ledger.Advance(time.Time{})
			}
			step := ledger.interval.Load() / intervalsPerStep
			n := 10 * random.Int64N(100)
			ledger.Count(partitions[random.IntN(2)], Counts{Records: n, BytesIn: 2 * n, BytesOut: 3 * n})
			records[step] += n

			var want []Rates
			for past := max(0, step-HistorySteps); past < step; past++ {
				rate := float64(records[past]) / HistoryStep.Seconds()
				want = append(want, Rates{rate, 2 * rate, 3 * rate})
			}
			if got := ledger.History(partitions); !slices.Equal(got, want) {
				t.Fatalf("seed %d, step %d: History() = %v; want %v", seed, step, got, want)
			}
		}
		if partitions[2].past != nil {
			t.Fatal("an idle partition holds a history; want none")
		}
	}
}
