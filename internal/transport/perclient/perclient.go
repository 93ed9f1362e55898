// Package perclient keeps one client from filling the queue of a resource that all clients share.
//
// A request first takes one of its client's own slots, and only then waits for the shared resource. However
// many requests a client sends, only a few of them are ever ahead of another client's.
package perclient

import (
	"context"
	"sync"
)

// Slots gives each client the same number of slots. It remembers only the clients that hold or await one, so
// the server's bound on requests bounds it too. It is safe for concurrent use.
type Slots[Client comparable] struct {
	perClient int

	mu      sync.Mutex
	clients map[Client]*share
}

type share struct {
	taken    chan struct{}
	requests int // that hold or await a slot
}

// New returns Slots with so many for each client.
func New[Client comparable](perClient int) *Slots[Client] {
	return &Slots[Client]{perClient: perClient, clients: map[Client]*share{}}
}

// Acquire waits for one of a client's slots. It reports false if ctx ends first.
func (s *Slots[Client]) Acquire(ctx context.Context, client Client) bool {
	own := s.count(client, +1)
	select {
	case own.taken <- struct{}{}:
		return true
	case <-ctx.Done():
		s.count(client, -1)
		return false
	}
}

// Release returns a slot that the client has acquired.
func (s *Slots[Client]) Release(client Client) {
	own := s.count(client, -1)
	<-own.taken
}

// count changes the number of a client's requests, and returns its share.
func (s *Slots[Client]) count(client Client, change int) *share {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.clients[client]
	if own == nil {
		own = &share{taken: make(chan struct{}, s.perClient)}
		s.clients[client] = own
	}
	own.requests += change
	if own.requests == 0 {
		delete(s.clients, client)
	}
	return own
}
