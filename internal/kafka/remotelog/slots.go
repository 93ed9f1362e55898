package remotelog

import (
	"context"
	"slices"
	"sync"
)

// slots limits how many tasks run at a time, and admits them in order. The limit can change meanwhile.
type slots struct {
	mu             sync.Mutex
	limit, running int
	waiting        []chan struct{}
}

func (s *slots) resize(limit int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limit = limit
	s.admit()
}

// admit starts the waiting tasks that fit. The caller holds mu.
func (s *slots) admit() {
	n := max(min(len(s.waiting), s.limit-s.running), 0)
	for _, turn := range s.waiting[:n] {
		close(turn)
	}
	s.waiting, s.running = slices.Delete(s.waiting, 0, n), s.running+n
}

// run calls task in a slot. The end of ctx must stop all users of s, because a task that stops waiting is
// never removed from the queue, and so uses up a slot.
func (s *slots) run(ctx context.Context, task func()) {
	turn := make(chan struct{})
	s.mu.Lock()
	s.waiting = append(s.waiting, turn)
	s.admit()
	s.mu.Unlock()
	select {
	case <-ctx.Done():
		return
	case <-turn:
	}
	task()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running--
	s.admit()
}
