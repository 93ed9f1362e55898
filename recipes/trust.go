package recipes

import (
	"context"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/clock"
)

// trust tracks the periods in which a session cannot have expired. A lease lies within one period. The
// session can outlast many: while ZooKeeper replaces a silent leader, nobody confirms or expires it.
type trust struct {
	mu     sync.Mutex
	period context.Context // the latest one; nil before the first connection
	until  time.Time
}

// begin starts a period, unless one is in progress. Only a handshake may start one, because it renews the
// session at the leader at once, whereas a follower reports heartbeats later. So reconnect is called when the
// period runs out.
func (t *trust) begin(session context.Context, until time.Time, reconnect func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.period != nil && t.period.Err() == nil {
		return
	}
	period, end := context.WithCancelCause(session)
	t.period, t.until = period, until
	go func() {
		for t.remaining() > 0 && session.Err() == nil {
			clock.Sleep(session.Done(), t.remaining())
		}
		if session.Err() == nil {
			end(errUnreachable)
			reconnect()
		}
	}()
}

// prolong moves the end of the period, unless that has passed.
func (t *trust) prolong(until time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Now().Before(t.until) && until.After(t.until) {
		t.until = until
	}
}

func (t *trust) remaining() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Until(t.until)
}

// latest returns a context that ends with the latest period.
func (t *trust) latest() context.Context {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.period
}
