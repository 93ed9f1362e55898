package obs

import (
	"fmt"
	"testing"
	"time"
)

func TestWindowForgets(t *testing.T) {
	var h Histogram
	var w Window
	expectMedian := func(second int64, want string) {
		t.Helper()
		if recent := w.recent(&h, time.Unix(second, 0)); fmt.Sprint(recent.quantile(0.5)) != want {
			t.Errorf("second %d: got %v, want %s", second, recent.quantile(0.5), want)
		}
	}
	h.ObserveN(1000, 100)
	expectMedian(0, "768")
	expectMedian(59, "768")
	h.Observe(12)
	expectMedian(60, "12")
	expectMedian(119, "12")
	expectMedian(120, "NaN")
}

func TestHistoryIsBounded(t *testing.T) {
	var h History
	for i := range int64(2 * HistorySamples) {
		h.Record(10*i, i)
	}
	h.Record(0, 2*HistorySamples+7) // The first counter was reset.
	rates := Rates(h.Samples(), 2)
	got := fmt.Sprint(len(h.Samples()), rates[0][HistorySamples-2:], rates[1][HistorySamples-2:])
	if got != "900 [5 0] [0.5 4]" {
		t.Error(got)
	}
}
