package obs

import (
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/platform/sharded"
)

// Counter only grows. The zero value is ready; it must not be copied after use.
type Counter struct{ n atomic.Int64 }

// Inc adds one.
func (c *Counter) Inc() { c.n.Add(1) }

// Add adds n, which must not be negative.
func (c *Counter) Add(n int64) { c.n.Add(n) }

// Load returns the count.
func (c *Counter) Load() int64 { return c.n.Load() }

// ShardedCounter is a Counter that every request may write, because each processor has its own part of it.
// It is too large for each partition to have one; see sharded.Value.
type ShardedCounter struct{ parts sharded.Value[atomic.Int64] }

// Inc adds one.
func (c *ShardedCounter) Inc() { c.Add(1) }

// Add adds n, which must not be negative.
func (c *ShardedCounter) Add(n int64) { c.parts.Local().Add(n) }

// Load returns the count.
func (c *ShardedCounter) Load() (n int64) {
	for part := range c.parts.All {
		n += part.Load()
	}
	return n
}

// Gauge goes up and down. The zero value is ready; it must not be copied after use.
type Gauge struct{ n atomic.Int64 }

// Set replaces the value.
func (g *Gauge) Set(n int64) { g.n.Store(n) }

// Add adds n, which may be negative.
func (g *Gauge) Add(n int64) { g.n.Add(n) }

// Load returns the value.
func (g *Gauge) Load() int64 { return g.n.Load() }

// buckets is the number of a Histogram's upper bounds, which are 2^0 to 2^(buckets-1).
const buckets = 36

// Histogram counts observations by the power of two they fall under. The zero value is ready; it must not
// be copied after use. Durations are kept in microseconds, so the buckets span 1 us to about 9.5 h.
type Histogram struct {
	common observations
	parts  sharded.Value[observations] // written only by ObserveSharded
}

type observations struct {
	sum    atomic.Int64
	counts [buckets + 1]atomic.Int64
}

// Observe records a plain value; negative ones count as zero.
func (h *Histogram) Observe(v int64) { h.ObserveN(v, 1) }

// ObserveN records a value n times.
func (h *Histogram) ObserveN(v, n int64) { h.common.add(v, n) }

func (o *observations) add(v, n int64) {
	if v < 0 {
		v = 0
	}
	o.sum.Add(v * n)
	i := 0
	if v > 1 {
		i = bits.Len64(uint64(v - 1)) // smallest i with v <= 2^i
	}
	o.counts[min(i, buckets)].Add(n)
}

// ObserveDuration records how long something took.
func (h *Histogram) ObserveDuration(d time.Duration) { h.Observe(int64(d / time.Microsecond)) }

// ObserveSharded is ObserveDuration for a histogram that every request writes. See ShardedCounter.
func (h *Histogram) ObserveSharded(d time.Duration) { h.parts.Local().add(d.Microseconds(), 1) }

// Count returns how many observations were made.
func (h *Histogram) Count() int64 {
	var n int64
	for _, count := range h.snapshot() {
		n += count
	}
	return n
}

// Sum returns the sum of all observations.
func (h *Histogram) Sum() int64 {
	sum := h.common.sum.Load()
	for part := range h.parts.All {
		sum += part.sum.Load()
	}
	return sum
}

// Quantile returns an upper bound of the q-quantile (0..1), exact to a factor of two; 0 when nothing was
// observed.
func (h *Histogram) Quantile(q float64) int64 {
	want := int64(q * float64(h.Count()))
	var seen int64
	for i, count := range h.snapshot() {
		seen += count
		if seen > want || (seen == want && seen > 0 && q >= 1) {
			return 1 << i
		}
	}
	return 0
}
