package perf

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// latencyHistogram counts latencies in buckets of one millisecond, so its percentiles are exact. Latencies
// above ten minutes go into the last bucket.
type latencyHistogram struct {
	counts []int64
	n, sum int64
	max    int64
}

const maxLatencyMillis = 10 * 60 * 1000

func (l *latencyHistogram) add(ms int64) {
	at := min(max(ms, 0), maxLatencyMillis)
	if at >= int64(len(l.counts)) {
		l.counts = append(l.counts, make([]int64, max(at+1, int64(2*len(l.counts)), 128)-int64(len(l.counts)))...)
	}
	l.counts[at]++
	l.n++
	l.sum += ms
	l.max = max(l.max, ms)
}

// percentile returns the latency at the given fraction, from 0 to 1, of the sorted latencies.
func (l *latencyHistogram) percentile(fraction float64) int64 {
	rank := int64(fraction * float64(l.n))
	rank = min(rank, l.n-1)
	for ms, count := range l.counts {
		rank -= count
		if rank < 0 {
			return int64(ms)
		}
	}
	return 0
}

func (l *latencyHistogram) mean() float64 { return float64(l.sum) / float64(l.n) }

// periodStats holds the statistics of one period: the whole test, its steady state (the part after
// --warmup-records), or one reporting interval.
type periodStats struct {
	latencyHistogram
	bytes int64
	start time.Time
}

func (s *periodStats) add(ms, bytes int64) {
	s.latencyHistogram.add(ms)
	s.bytes += bytes
}

// rates returns the records and the megabytes per second.
func (s *periodStats) rates(now time.Time) (records, mb float64) {
	seconds := float64(max(now.Sub(s.start).Milliseconds(), 1)) / 1000
	return float64(s.n) / seconds, float64(s.bytes) / seconds / (1 << 20)
}

// produceStats collects what kafka-producer-perf-test reports. The client's callbacks update it.
type produceStats struct {
	mu            sync.Mutex
	out           io.Writer
	interval      time.Duration
	warmupRecords int64 // the number of records before the steady state
	total         periodStats
	steady        periodStats
	window        periodStats
	inSteadyState bool
}

func newProduceStats(out io.Writer, interval time.Duration, warmup int64) *produceStats {
	now := time.Now()
	s := &produceStats{out: out, interval: interval, warmupRecords: warmup}
	s.total.start, s.window.start = now, now
	return s
}

// add counts one record that was acknowledged.
func (s *produceStats) add(ms, bytes int64, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total.add(ms, bytes)
	s.window.add(ms, bytes)
	if s.warmupRecords > 0 && s.total.n > s.warmupRecords {
		if !s.inSteadyState {
			s.inSteadyState, s.steady.start = true, now
		}
		s.steady.add(ms, bytes)
	}
	if now.Sub(s.window.start) >= s.interval {
		s.printWindow(now)
	}
}

func (s *produceStats) printWindow(now time.Time) {
	if s.inSteadyState && s.steady.n == s.window.n {
		fmt.Fprintln(s.out, "In steady state.")
	}
	records, mb := s.window.rates(now)
	fmt.Fprintf(s.out, "%d records sent, %.1f records/sec (%.2f MB/sec), %.1f ms avg latency, %.1f ms max latency.\n", s.window.n, records, mb, s.window.mean(), float64(s.window.max))
	counts := s.window.counts
	clear(counts)
	s.window = periodStats{start: now, counts: counts}
}

// printTotal prints the summary line for the whole test, or for its steady state.
func (s *produceStats) printTotal(steady bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t, what := &s.total, ""
	if steady {
		t, what = &s.steady, "steady state "
	}
	records, mb := t.rates(time.Now())
	avg := "NaN"
	if t.n > 0 {
		avg = fmt.Sprintf("%.2f", t.mean())
	}
	fmt.Fprintf(s.out, "%d %srecords sent, %f records/sec (%.2f MB/sec), %s ms avg latency, %.2f ms max latency, %d ms 50th, %d ms 95th, %d ms 99th, %d ms 99.9th.\n", t.n, what, records, mb, avg, float64(t.max),
		t.percentile(0.5), t.percentile(0.95), t.percentile(0.99), t.percentile(0.999))
}
