package node

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
)

// applier applies metadata images on its own goroutine. Applying an image may open and recover logs, and the
// quorum's goroutine must keep voting and replicating meanwhile. Images that arrive while the applier is busy
// are merged, so at most one is queued.
type applier struct {
	wake chan struct{}

	mu      sync.Mutex
	newest  *meta.Image
	delta   *meta.Delta // leads to newest; nil once run has taken it
	applied *meta.Image
	changed chan struct{} // closed and replaced when applied changes
	// When the oldest change in delta, and the oldest that is being applied, were submitted. Zero for none.
	queuedAt, applyingAt time.Time
}

func newApplier() *applier {
	empty := meta.Empty()
	return &applier{wake: make(chan struct{}, 1), changed: make(chan struct{}), newest: empty, applied: empty}
}

// submit queues an image without blocking, and takes ownership of d.
func (a *applier) submit(img *meta.Image, d *meta.Delta) {
	a.mu.Lock()
	a.newest = img
	if a.delta == nil {
		a.delta, a.queuedAt = d, time.Now()
	} else {
		a.delta.Merge(d)
	}
	a.mu.Unlock()
	clock.Wake(a.wake)
}

// run calls apply for what is submitted until ctx ends or apply fails.
func (a *applier) run(ctx context.Context, apply func(*meta.Image, *meta.Delta) error) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-a.wake:
		}
		a.mu.Lock()
		img, d := a.newest, a.delta
		a.delta, a.queuedAt, a.applyingAt = nil, time.Time{}, a.queuedAt
		a.mu.Unlock()
		if d == nil {
			continue
		}
		if err := apply(img, d); err != nil {
			return err
		}
		a.mu.Lock()
		a.applied, a.applyingAt = img, time.Time{}
		close(a.changed)
		a.changed = make(chan struct{})
		a.mu.Unlock()
	}
}

// submitted returns the newest image, which may not be applied yet.
func (a *applier) submitted() *meta.Image {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.newest
}

// lag returns how long ago the oldest change that is not applied yet was submitted, or zero.
func (a *applier) lag() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if oldest := cmp.Or(a.applyingAt, a.queuedAt); !oldest.IsZero() {
		return time.Since(oldest)
	}
	return 0
}

// await waits until the applied image satisfies ok. It returns false if ctx ends first.
func (a *applier) await(ctx context.Context, ok func(*meta.Image) bool) bool {
	for {
		a.mu.Lock()
		img, changed := a.applied, a.changed
		a.mu.Unlock()
		if ok(img) {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// flush waits until everything submitted so far is applied, or ctx ends.
func (a *applier) flush(ctx context.Context) {
	offset := a.submitted().Offset
	a.await(ctx, func(img *meta.Image) bool { return img.Offset >= offset })
}
