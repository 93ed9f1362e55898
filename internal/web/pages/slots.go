package pages

import (
	"context"
	"time"
)

// preemptInterval gives a preempted request time to finish before the next one is preempted.
const preemptInterval = 200 * time.Millisecond

// slots bounds the requests that hold memory. One that waits for its user's quota keeps its buffers, so it
// cannot lend its slot. It ends early instead, if another request needs the slot.
type slots struct {
	held    chan struct{}
	preempt chan struct{} // holders receive from it while they wait for a quota
}

func newSlots(n int) *slots {
	return &slots{held: make(chan struct{}, n), preempt: make(chan struct{})}
}

// acquire takes a slot, or returns errBusy after pageTimeout.
func (s *slots) acquire(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	for {
		select {
		case s.held <- struct{}{}:
			return nil
		case <-ctx.Done():
			return errBusy
		case <-time.After(preemptInterval):
		}
		select {
		case s.preempt <- struct{}{}:
		default:
		}
	}
}

func (s *slots) release() { <-s.held }
