package node

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
)

// Log recovery happens inside apply. It must hold up the replies that wait for it, but not the quorum.
func TestApplier_MergesImagesWhileItIsBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, applied := newApplier(), make(chan []meta.NodeID)
		go func() {
			_ = a.run(t.Context(), func(_ *meta.Image, d *meta.Delta) error {
				applied <- slices.Sorted(maps.Keys(d.Brokers))
				return nil
			})
		}()
		for id := range meta.NodeID(3) {
			a.submit(&meta.Image{Offset: int64(id)}, &meta.Delta{Brokers: map[meta.NodeID]struct{}{id: {}}})
			synctest.Wait()
		}
		flushed := make(chan struct{}, 1)
		go func() {
			a.flush(t.Context())
			flushed <- struct{}{}
		}()
		for _, want := range [][]meta.NodeID{{0}, {1, 2}} {
			if synctest.Wait(); len(flushed) > 0 {
				t.Error("flush returned before the newest image was applied")
			}
			if got := <-applied; !slices.Equal(got, want) {
				t.Errorf("applied the changes %v, want %v", got, want)
			}
		}
		<-flushed
	})
}

func TestApplier_LagCountsFromTheOldestChangeAndOutdatesTheAccessRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, resume := newApplier(), make(chan struct{})
		go func() {
			_ = a.run(t.Context(), func(*meta.Image, *meta.Delta) error { <-resume; return nil })
		}()
		for offset := range int64(3) {
			a.submit(&meta.Image{Offset: offset}, &meta.Delta{})
			time.Sleep(2 * time.Second)
		}
		if err := (&kraftNode{applier: a}).checkACLs(); err == nil {
			t.Error("the access rules count as current")
		}
		for _, want := range []time.Duration{6 * time.Second, 4 * time.Second} {
			if got := a.lag(); got != want {
				t.Errorf("the lag is %v, want %v", got, want)
			}
			resume <- struct{}{}
			synctest.Wait()
		}
		if got := a.lag(); got != 0 {
			t.Errorf("the lag is %v after everything was applied", got)
		}
	})
}
