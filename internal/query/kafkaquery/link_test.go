package kafkaquery

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestAwaitThrottle_WaitsUnlessPreempted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c connection
		c.throttledUntil.Store(new(time.Now().Add(time.Minute)))
		preempt := make(chan struct{}, 1)
		preempt <- struct{}{}
		for _, want := range []error{errQuota, nil} {
			if err := c.awaitThrottle(WithPreemption(t.Context(), preempt)); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}
