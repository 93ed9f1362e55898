package obs

import (
	"math"
	"sync"
	"time"
)

// windowLength is the least time that a Window covers.
const windowLength = time.Minute

type bucketCounts [buckets + 1]int64

func (h *Histogram) snapshot() (c bucketCounts) {
	for i := range c {
		c[i] = h.common.counts[i].Load()
	}
	for part := range h.parts.All {
		for i := range c {
			c[i] += part.counts[i].Load()
		}
	}
	return c
}

// quantile interpolates within the bucket, as PromQL's histogram_quantile does.
func (c *bucketCounts) quantile(q float64) float64 {
	var rank float64
	for _, n := range c {
		rank += q * float64(n)
	}
	for i, n := range c {
		if n > 0 && rank <= float64(n) {
			upper := math.Ldexp(1, i)
			lower := math.Floor(upper / 2)
			return lower + (upper-lower)*rank/float64(n)
		}
		rank -= float64(n)
	}
	return math.NaN()
}

// Window picks the recent observations out of a Histogram. Scrapes move it, so observing costs nothing extra:
// with frequent scrapes it covers the last one to two minutes. The zero value is ready.
type Window struct {
	mu           sync.Mutex
	older, newer bucketCounts
	moved        time.Time
}

func (w *Window) recent(h *Histogram, now time.Time) bucketCounts {
	w.mu.Lock()
	defer w.mu.Unlock()
	counts := h.snapshot()
	if now.Sub(w.moved) >= windowLength {
		w.older, w.newer, w.moved = w.newer, counts, now
	}
	for i := range counts {
		counts[i] -= w.older[i]
	}
	return counts
}

// Ratio divides the recent growth of one total by that of another, such as a sum by a count or a count by
// the time. Both start at 0. Scrapes move it as they move a Window. The zero value is ready.
type Ratio struct {
	mu           sync.Mutex
	older, newer fraction
	moved        time.Time
}

type fraction struct{ numerator, denominator float64 }

// Recent takes the current totals. It returns NaN if neither has grown.
func (r *Ratio) Recent(numerator, denominator float64, now time.Time) float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.moved) >= windowLength {
		r.older, r.newer, r.moved = r.newer, fraction{numerator, denominator}, now
	}
	return (numerator - r.older.numerator) / (denominator - r.older.denominator)
}
