package quota

import (
	"math"
	"testing"
	"time"
)

func TestPacer(t *testing.T) {
	var p Pacer
	for _, step := range []struct {
		why                   string
		bytes                 int
		rate, beganMs, wantMs int64
	}{
		{"the first transfer", 250, 1000, 0, 250},
		{"a second one queues behind it", 250, 1000, 0, 500},
		{"idle time gives no credit", 250, 1000, 5000, 5250},
		{"the wait is bounded", math.MaxInt32, 1, 6000, 7000},
		{"without a limit there is no wait", 1 << 20, math.MaxInt64, 7000, 7000},
	} {
		if got := p.Next(step.bytes, step.rate, time.UnixMilli(step.beganMs)).UnixMilli(); got != step.wantMs {
			t.Errorf("%s: %d ms, want %d", step.why, got, step.wantMs)
		}
	}
}
