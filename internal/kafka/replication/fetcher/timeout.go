package fetcher

import (
	"context"
	"time"
)

// timeoutSlack is by how much a shared timeout may be late.
const timeoutSlack = 50 * time.Millisecond

// sharedTimeout gives calls that follow each other closely the same context, which saves a timer and several
// allocations for each. The zero value is ready for use.
type sharedTimeout struct {
	ctx      context.Context
	cancel   context.CancelFunc
	deadline time.Time
}

// atLeast returns a context that times out after d, or up to timeoutSlack later. The caller must have
// finished with the previous one, and must always pass the same parent. It need not cancel the context.
func (s *sharedTimeout) atLeast(
	parent context.Context, d time.Duration,
) (context.Context, context.CancelFunc) {
	if s.ctx != nil {
		if s.ctx.Err() == nil && time.Until(s.deadline) >= d {
			return s.ctx, s.cancel
		}
		s.cancel()
	}
	s.deadline = time.Now().Add(d + timeoutSlack)
	s.ctx, s.cancel = context.WithDeadline(parent, s.deadline)
	return s.ctx, s.cancel
}
