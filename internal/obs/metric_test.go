package obs

import (
	"runtime"
	"sync"
	"testing"
	"time"
)

func TestShardedMetricsHaveTheValuesOfPlainOnes(t *testing.T) {
	const writers = 32
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(writers))
	var (
		plainCounter     Counter
		counter          ShardedCounter
		plain, histogram Histogram
		wg               sync.WaitGroup
	)
	plain.Observe(7)
	histogram.Observe(7)
	for writer := range int64(writers) {
		wg.Go(func() {
			for i := range int64(1000) {
				n := writer * i
				plainCounter.Add(n)
				counter.Add(n)
				plain.ObserveDuration(time.Duration(n) * time.Microsecond)
				histogram.ObserveSharded(time.Duration(n) * time.Microsecond)
			}
		})
	}
	wg.Wait()
	if got, want := counter.Load(), plainCounter.Load(); got != want {
		t.Errorf("Load() = %d; want %d", got, want)
	}
	if got, want := histogram.Sum(), plain.Sum(); got != want {
		t.Errorf("Sum() = %d; want %d", got, want)
	}
	if got, want := histogram.snapshot(), plain.snapshot(); got != want {
		t.Errorf("snapshot() = %v; want %v", got, want)
	}
}
