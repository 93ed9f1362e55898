package obs

import (
	"slices"
	"sync"
	"time"
)

// A History covers 15 minutes.
const (
	HistoryInterval = 2 * time.Second
	HistorySamples  = 450
)

// History keeps the recent increases of a few counters, for charts. The zero value is ready.
type History struct {
	mu        sync.Mutex
	totals    []int64
	increases []int64
}

// Record takes a sample. Its owner calls it every HistoryInterval, always with the same counters.
func (h *History) Record(totals ...int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.totals == nil {
		h.totals = make([]int64, len(totals))
	}
	if len(h.increases) == HistorySamples*len(totals) {
		h.increases = slices.Delete(h.increases, 0, len(totals))
	}
	for i, total := range totals {
		h.increases = append(h.increases, max(0, total-h.totals[i])) // A counter may have been reset.
		h.totals[i] = total
	}
}

// Samples returns the samples, oldest first, each with one value for each counter.
func (h *History) Samples() []int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.increases)
}

// Rates turns the Samples of n counters into one series of rates per second for each counter.
func Rates(samples []int64, n int) [][]float64 {
	rates := make([][]float64, n)
	for i, increase := range samples[:min(len(samples)/n, HistorySamples)*n] {
		rates[i%n] = append(rates[i%n], float64(max(0, increase))/HistoryInterval.Seconds())
	}
	return rates
}
