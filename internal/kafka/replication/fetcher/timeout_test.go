package fetcher

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestSharedTimeoutIsNeverEarly(t *testing.T) {
	for _, gap := range []time.Duration{0, timeoutSlack, timeoutSlack + 1, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			var s sharedTimeout
			first, _ := s.atLeast(t.Context(), time.Second)
			time.Sleep(gap)
			began := time.Now()
			second, _ := s.atLeast(t.Context(), time.Second)
			if shared := first == second; shared != (gap <= timeoutSlack) {
				t.Errorf("after %v: shared is %v", gap, shared)
			}
			<-second.Done()
			late := time.Since(began) - time.Second
			if late < 0 || late > timeoutSlack || !errors.Is(second.Err(), context.DeadlineExceeded) {
				t.Errorf("after %v: %v, late by %v", gap, second.Err(), late)
			}
		})
	}
}

func TestCanceledTimeoutIsNotShared(t *testing.T) {
	var s sharedTimeout
	_, cancel := s.atLeast(t.Context(), time.Hour)
	cancel()
	if next, _ := s.atLeast(t.Context(), time.Hour); next.Err() != nil {
		t.Error(next.Err())
	}
}
