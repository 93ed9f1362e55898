package pages

import (
	"errors"
	"testing"
	"testing/synctest"
)

func TestSlots_OnlyAThrottledHolderIsPreempted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlots(1)
		for _, want := range []error{nil, errBusy} {
			if err := s.acquire(t.Context()); !errors.Is(err, want) {
				t.Fatalf("got %v, want %v", err, want)
			}
		}
		go func() {
			<-s.preempt
			s.release()
		}()
		if err := s.acquire(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
