// Package traffic counts what a broker's clients and partitions have recently sent and received.
//
// Time is divided into intervals, and only the counts of the last few are kept. Each connection and each
// partition has its own counts, so counting needs no lookup, no clock and no shared lock. Connections are
// added up by client only when a Report is asked for, or when they close. A partition also keeps coarser
// counts for a History.
//
// Memory grows with open connections and hosted partitions, which have their own limits. It does not grow
// with the number of client ids: see maxDeparted.
package traffic

import (
	"sync"
	"time"
)

// Rates cover the current interval and the seven before it, which makes about 15 seconds.
const (
	Interval        = 2 * time.Second
	windowIntervals = 8
)

// Counts is an amount of traffic.
type Counts struct {
	BytesIn, BytesOut int64
	Records           int64 // only of a partition
	Requests, Errors  int64 // only of a client
}

func (c *Counts) add(other Counts) {
	c.BytesIn += other.BytesIn
	c.BytesOut += other.BytesOut
	c.Records += other.Records
	c.Requests += other.Requests
	c.Errors += other.Errors
}

// ring holds the counts of the interval newest and of those before it. Intervals are numbered from 0.
type ring struct {
	newest int64
	slots  [windowIntervals]Counts
}

// advance drops the counts that are too old in the given interval.
func (r *ring) advance(interval int64) {
	r.newest = max(r.newest, interval-windowIntervals)
	for r.newest < interval {
		r.newest++
		r.slots[r.newest%windowIntervals] = Counts{}
	}
}

func (r *ring) add(interval int64, c Counts) {
	r.advance(interval)
	r.slots[r.newest%windowIntervals].add(c)
}

func (r *ring) merge(other *ring) {
	r.advance(other.newest)
	other.advance(r.newest)
	for i, c := range other.slots {
		r.slots[i].add(c)
	}
}

func (r *ring) sum(interval int64) (total Counts) {
	r.advance(interval)
	for _, c := range r.slots {
		total.add(c)
	}
	return total
}

// Window holds the recent counts of a partition. The zero value is ready, and stays small until it is used.
type Window struct {
	mu     sync.Mutex
	counts *ring
	past   *pastCounts // nil while counts is
}

// Count adds to a partition's Window.
func (l *Ledger) Count(w *Window, c Counts) {
	if c == (Counts{}) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.counts == nil {
		w.counts, w.past = new(ring), new(pastCounts)
	}
	interval := l.interval.Load()
	w.counts.add(interval, c)
	w.past.add(interval, c)
}

// Rates returns the recent rates of a partition. seconds is the result of Seconds.
func (l *Ledger) Rates(w *Window, seconds float64) Rates {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.counts == nil {
		return Rates{}
	}
	c := w.counts.sum(l.interval.Load())
	return Rates{
		RecordsIn: float64(c.Records) / seconds,
		BytesIn:   float64(c.BytesIn) / seconds,
		BytesOut:  float64(c.BytesOut) / seconds,
	}
}
