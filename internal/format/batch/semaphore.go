package batch

import (
	"sync"
	"sync/atomic"
)

// semaphore hands out amounts of a resource. While enough is free it takes no lock. Otherwise callers are
// served in the order of their arrival, so small amounts cannot starve a large one. The zero value has
// nothing to hand out until release is called.
type semaphore struct {
	free atomic.Int64
	// waiting is len(queue). acquire raises it before it reads free, and release raises free before it reads
	// waiting, so one of the two sees the other.
	waiting atomic.Int64

	mu    sync.Mutex
	queue []*waiter
}

type waiter struct {
	amount  int64
	granted bool
	wake    sync.Cond // on semaphore.mu; each waiter has its own, so that a grant wakes no others
}

// tryAcquire takes an amount if it is free and nobody waits.
func (s *semaphore) tryAcquire(amount int64) bool { return s.waiting.Load() == 0 && s.take(amount) }

func (s *semaphore) take(amount int64) bool {
	for {
		free := s.free.Load()
		if free < amount {
			return false
		}
		if s.free.CompareAndSwap(free, free-amount) {
			return true
		}
	}
}

// acquire waits for an amount, which must not exceed the total.
func (s *semaphore) acquire(amount int64) {
	if s.tryAcquire(amount) {
		return
	}
	w := &waiter{amount: amount, wake: sync.Cond{L: &s.mu}}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = append(s.queue, w)
	s.waiting.Add(1)
	s.grantLocked()
	for !w.granted {
		w.wake.Wait()
	}
}

func (s *semaphore) release(amount int64) {
	s.free.Add(amount)
	if s.waiting.Load() > 0 {
		s.mu.Lock()
		s.grantLocked()
		s.mu.Unlock()
	}
}

func (s *semaphore) grantLocked() {
	for len(s.queue) > 0 && s.take(s.queue[0].amount) {
		s.queue[0].granted = true
		s.queue[0].wake.Signal()
		s.queue = s.queue[1:]
		s.waiting.Add(-1)
	}
}
