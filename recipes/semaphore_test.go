package recipes_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/recipes"
)

func TestSemaphore_AdmitsItsLimitInOrder(t *testing.T) {
	withVirtualEnsemble(t, func(e *virtualEnsemble) {
		a, b := e.clientOf(0, e.leader), e.clientOf(0, e.followers[0])
		e.wantMention(errorOf(a.Acquire(e.ctx, "/s", 0)), "at least 1")
		a.loseReplyTo.Store(int32(jute.OpCreate))
		first, second := e.held(a.Acquire(e.ctx, "/s", 2)), e.held(a.Acquire(e.ctx, "/s", 2))
		brief, cancel := context.WithTimeout(e.ctx, time.Second)
		defer cancel()
		e.wantError(errorOf(b.Acquire(brief, "/s", 2)), context.DeadlineExceeded)

		granted := make(chan int, 3)
		for i := range 3 {
			go func() {
				if _, err := b.Acquire(e.ctx, "/s", 2); err == nil {
					granted <- i
				}
			}()
			time.Sleep(time.Second)
		}
		e.wantText(len(granted), "0")
		e.must(second.Release(e.ctx))
		e.wantText(receive(e.fixture, granted), "0")
		a.partitioned.Store(true)
		e.wantText(receive(e.fixture, granted), "1")
		e.wantError(context.Cause(first.Context()), recipes.ErrLost)
		time.Sleep(time.Minute)
		e.wantText(len(granted), "0")
	})
}

func TestDoubleBarrier_Rounds(t *testing.T) {
	f := newFixture(t)
	var entered, finished atomic.Int32
	var wg sync.WaitGroup
	for range 3 {
		c := f.connect()
		c.loseReplyTo.Store(int32(jute.OpDelete))
		wg.Go(func() {
			for all := int32(3); all <= 15; all += 3 {
				entered.Add(1)
				err := c.DoubleBarrier(f.ctx, f.path, 3, func() error {
					if entered.Load() != all {
						t.Errorf("work began after %d of %d entries", entered.Load(), all)
					}
					finished.Add(1)
					return recipes.ErrLost // It must not cause a repetition.
				})
				if !errors.Is(err, recipes.ErrLost) || finished.Load() != all {
					t.Errorf("left after %d of %d: %v", finished.Load(), all, err)
				}
			}
		})
	}
	wg.Wait()
	f.awaitChildren(0)
}
