package clock

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		for _, c := range []struct {
			asked, slept time.Duration
			open         bool
		}{
			{0, 0, true},
			{time.Second, time.Second, true},
			{time.Hour, 2 * time.Second, false},
			{time.Hour, 0, false},
			{0, 0, false},
		} {
			start := time.Now()
			if open := Sleep(ctx.Done(), c.asked); open != c.open || time.Since(start) != c.slept {
				t.Errorf("%+v: got %t after %v", c, open, time.Since(start))
			}
		}
	})
}
