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

func TestRatioForgets(t *testing.T) {
	var r Ratio
	start := time.Now()
	for _, step := range []struct{ seconds, total, want float64 }{
		{10, 100, 10}, {40, 200, 5}, {70, 220, 2}, {110, 400, 3}, {130, 400, 3}, {190, 400, 0},
	} {
		now := start.Add(time.Duration(step.seconds) * time.Second)
		if got := r.Recent(step.total, step.seconds, now); got != step.want {
			t.Errorf("after %v s: %v a second, want %v", step.seconds, got, step.want)
		}
	}
}

func TestParseProcessIO(t *testing.T) {
	const text = "rchar: 1\nwchar: 2\nread_bytes: 4096\nwrite_bytes: 8192\ncancelled_write_bytes: 3\n"
	if read, written, ok := parseProcessIO(text); read != 4096 || written != 8192 || !ok {
		t.Errorf("got %d, %d, %t", read, written, ok)
	}
	if _, _, ok := parseProcessIO("rchar: 1\nwchar: 2\n"); ok {
		t.Error("missing fields were taken for zero")
	}
}
