package recipes

import (
	"context"
	"fmt"
	"path"
	"slices"
)

// The znodes below a semaphore's path, as in Curator.
const (
	semaphoreLockDir = "/locks"  // a lock, whose holder alone waits for a lease
	leasesDir        = "/leases" // a ticket for each holder, and one for the holder of that lock
	labelLease       = "lease-"
)

// Acquire waits for one of the limit leases of the semaphore at path. Contenders get them in the order of
// their arrival. The limit is not stored, so all must give the same. Holders overlap, so their tokens cannot
// fence each other. It shares a path with Curator's InterProcessSemaphoreV2.
func (c *Client) Acquire(ctx context.Context, path string, limit int) (lease *Lease, err error) {
	op := operation{name: "acquire", path: path}
	if limit < 1 {
		return nil, op.wrap(fmt.Errorf("the limit is %d; it must be at least 1", limit))
	}
	err = c.run(ctx, op, func(s *session) error {
		lock := contender{path: path + semaphoreLockDir, label: labelLock}
		turn, err := s.contend(ctx, lock)
		if err != nil {
			return err
		}
		defer turn.discard()
		t, err := s.newTicket(ctx, path+leasesDir, labelLease, nil)
		if err != nil {
			return err
		}
		if err := t.awaitRoom(ctx, limit); err != nil {
			t.discard()
			return err
		}
		lease, err = newLease(ctx, t)
		return err
	})
	return lease, err
}

// awaitRoom waits until the ticket is one of at most limit.
func (t *ticket) awaitRoom(ctx context.Context, limit int) error {
	return t.session.watchUntil(ctx, func(w *watcher) (bool, error) {
		names, err := w.children(ctx, path.Dir(t.path))
		if err == nil && !slices.Contains(names, path.Base(t.path)) {
			err = errDeleted
		}
		return len(names) <= limit, err
	})
}
