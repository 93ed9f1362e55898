package registry

import (
	"context"

	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/registry/store"
	"github.com/kalda/kalda/internal/security/onbehalf"
	"github.com/kalda/kalda/internal/transport/perclient"
)

// sender is a user at one address.
type sender = onbehalf.Client

var errTimeout = subjects.Timeout.Errorf("The request did not finish within %v", requestTimeout)

// slots bounds how many requests do something at once. One sender gets at most half of them, so its slow or
// numerous requests keep nobody else waiting.
type slots struct {
	all chan struct{}
	own *perclient.Slots[sender]
}

func newSlots(n int) slots { return slots{make(chan struct{}, n), perclient.New[sender](n / 2)} }

func (s slots) acquire(ctx context.Context, from sender) error {
	if ctx.Err() != nil || !s.own.Acquire(ctx, from) {
		return errTimeout
	}
	select {
	case s.all <- struct{}{}:
		return nil
	case <-ctx.Done():
		s.own.Release(from)
		return errTimeout
	}
}

func (s slots) release(from sender) {
	<-s.all
	s.own.Release(from)
}

// commit queues one write of each sender at the store, which therefore serves the senders in turn.
func (q *request) commit(plan store.Plan, repeatable bool) error {
	if !q.writers.Acquire(q.ctx(), q.user.Client()) {
		return errTimeout
	}
	defer q.writers.Release(q.user.Client())
	q.triedCommit = true
	return q.store.Write(q.ctx(), plan, repeatable)
}
