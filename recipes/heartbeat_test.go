package recipes_test

import (
	"testing"
	"time"
)

// Every write takes more than a quarter of the session timeout, whichever server the holder asks.
func TestSlowQuorum_KeepsTheLease(t *testing.T) {
	withVirtualEnsemble(t, func(e *virtualEnsemble) {
		lease := e.held(e.clientOf(6*time.Second, e.leader).Lock(e.ctx, "/lock"))
		for _, follower := range e.followers {
			e.cluster.Net.Delay(follower, e.leader, 1600*time.Millisecond)
		}
		time.Sleep(30 * time.Second)
		e.must(lease.Release(e.ctx))
	})
}
