package lifecycle

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPausedProcessIsNotAStalledDisk(t *testing.T) {
	for goesOn, want := range map[time.Duration]bool{50 * time.Millisecond: false, time.Hour: true} {
		synctest.Test(t, func(t *testing.T) {
			resumed := time.Now()
			b := &Broker{cfg: BrokerConfig{SessionTimeout: 9 * time.Second, Stalled: func() time.Duration {
				if time.Since(resumed) > goesOn {
					return 0
				}
				return time.Minute + time.Since(resumed)
			}}}
			if got := b.isDiskStalled(t.Context()); got != want {
				t.Errorf("work that goes on for %v after a pause: stalled is %t", goesOn, got)
			}
		})
	}
}
