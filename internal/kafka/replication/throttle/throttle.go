// Package throttle limits the rate at which a broker copies records to or from replicas and remote storage.
package throttle

import (
	"math"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/quota"
)

// Throttle limits the replication traffic of a broker in one direction (KIP-73). It counts the bytes of all
// throttled replicas; only those that are out of sync are held back.
type Throttle struct {
	mu    sync.Mutex
	rate  int64
	meter *quota.Meter
	pacer quota.Pacer
}

// New returns a Throttle without a limit.
func New(w quota.Window) *Throttle {
	return &Throttle{rate: math.MaxInt64, meter: quota.NewMeter(w, 1)}
}

// SetRate sets the limit in bytes per second.
func (t *Throttle) SetRate(rate int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.rate = max(rate, 1)
}

// Record counts bytes and reports whether the limit is exceeded.
func (t *Throttle) Record(bytes int) (exceeded bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.rate < math.MaxInt64 && t.meter.Record(quota.Account{}, float64(bytes), float64(t.rate),
		time.Now()) > 0
}

// Pace returns when a replica should fetch again, after a fetch that was sent at the given time has brought
// it that many bytes. It does not count them.
func (t *Throttle) Pace(bytes int, sent time.Time) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.pacer.Next(bytes, t.rate, sent)
}
