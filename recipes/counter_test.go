package recipes_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/recipes"
)

// The counter changes several times within each round trip of the distant client.
func TestCounter_DistantClientGetsItsTurn(t *testing.T) {
	withVirtualEnsemble(t, func(e *virtualEnsemble) {
		near, distant := e.clientOf(0, e.leader), e.clientOf(0, e.followers[0])
		e.cluster.Net.Delay("app", e.followers[0], 50*time.Millisecond)
		busy, stop := context.WithTimeout(e.ctx, 30*time.Second)
		defer stop()
		var adder sync.WaitGroup
		added := int64(1)
		adder.Go(func() {
			for busy.Err() == nil && errorOf(near.Add(e.ctx, "/n", 1)) == nil {
				added++
				time.Sleep(20 * time.Millisecond)
			}
		})
		_, err := distant.Add(busy, "/n", 1)
		stop()
		adder.Wait()
		e.must(err)
		if count, err := near.Count(e.ctx, "/n"); count != added {
			e.Errorf("the count is %d (%v), want %d", count, err, added)
		}
		e.must(near.Delete(e.ctx, "/n", recipes.AnyVersion)) // It has no children left.
	})
}

func TestCounter_WritesGrowLinearlyWithCallers(t *testing.T) {
	withVirtualEnsemble(t, func(e *virtualEnsemble) {
		const callers = 200
		c := e.clientOf(0, e.leader)
		e.cluster.Net.Delay("app", e.leader, 10*time.Millisecond)
		var all sync.WaitGroup
		for range callers {
			all.Go(func() { c.Add(e.ctx, "/n", 1) })
		}
		all.Wait()
		if count, err := c.Count(e.ctx, "/n"); count != callers {
			e.Errorf("the count is %d (%v), want %d", count, err, callers)
		}
		counter, err := c.Get(e.ctx, "/n")
		e.must(err)
		if writes := counter.Stat.Mzxid - counter.Stat.Czxid; writes > 15*callers {
			e.Errorf("%d additions took %d transactions", callers, writes)
		}
	})
}
