package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"

	"github.com/go-zookeeper/zk"
)

// Lease is the ownership of a lock, a leadership or a queue item. It lasts until it is released or lost.
//
// Do the protected work under [Lease.Context]. That alone cannot stop a process that was paused past its
// session timeout and resumes in the middle of a write. To be safe against that, send [Lease.Token] with each
// write, and have the resource reject tokens lower than the highest that it has seen.
type Lease struct {
	ticket *ticket
	token  int64
	ctx    context.Context
	end    context.CancelCauseFunc
}

// Context ends when the lease does. [context.Cause] then returns an error that matches [ErrLost], [ErrClosed]
// or, after a release, [context.Canceled].
func (l *Lease) Context() context.Context { return l.ctx }

// Token returns the fencing token, the zxid that created the lease's znode. It is greater than the token of
// every earlier holder that this one excludes, even if the path was deleted in between. Readers hold
// a lock together with different tokens, so compare a reader's token only with those of writers.
func (l *Lease) Token() int64 { return l.token }

// Release gives the lease up. It returns [ErrLost] if the lease was lost before. If ctx ends first, the
// release still completes in the background. Calling it again is harmless.
func (l *Lease) Release(ctx context.Context) error {
	l.end(nil)
	lost := ignore(context.Cause(l.ctx), context.Canceled)
	err := ignore(l.ticket.remove(ctx), ErrLost, ErrClosed) // The znode ends with its session.
	return operation{name: "release", path: path.Dir(l.ticket.path)}.wrap(cmp.Or(lost, err))
}

// newLease turns a ticket whose turn has come into a lease. On an error it discards the ticket.
func newLease(ctx context.Context, t *ticket) (_ *Lease, err error) {
	s, l := t.session, &Lease{ticket: t}
	l.ctx, l.end = context.WithCancelCause(s.ctx)
	// From here on only a quorum prolongs the session. The check below covers the heartbeats sent before.
	s.mu.Lock()
	s.leases[t.path] = true
	s.mu.Unlock()
	go l.monitor()
	l.token, err = fetch(ctx, s, func() (int64, error) {
		_, stat, err := s.conn.Get(t.path)
		if err != nil {
			return 0, err
		}
		return stat.Czxid, s.checkWithQuorum(t.path)
	})
	if errors.Is(err, zk.ErrNoNode) {
		err = errDeleted
	}
	if err != nil {
		l.end(err)
		t.discard()
		return nil, err
	}
	return l, nil
}

// monitor ends the lease if its znode is deleted, as by an operator, and cleans up when the lease has ended.
func (l *Lease) monitor() {
	t, s := l.ticket, l.ticket.session
	cause := errDeleted
	if err := s.awaitDeletion(l.ctx, t.path); err != nil {
		cause = fmt.Errorf("%w: %w", ErrLost, err)
	}
	l.end(cmp.Or(context.Cause(s.ctx), cause)) // No effect after a release.
	if errors.Is(context.Cause(l.ctx), ErrLost) {
		t.discard()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.leases, t.path)
}
