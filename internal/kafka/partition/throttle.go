package partition

import (
	"fmt"
	"math"
	"strings"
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

// NewThrottle returns a Throttle without a limit.
func NewThrottle(w quota.Window) *Throttle {
	return &Throttle{rate: math.MaxInt64, meter: quota.NewMeter(w, 0, 1)}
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

// throttledReplicas is a parsed list of "partition:broker" pairs, or "*".
type throttledReplicas struct {
	all   bool
	pairs map[[2]int32]bool
}

// parseThrottledReplicas parses a list that the configuration has validated.
func parseThrottledReplicas(list []string) (t throttledReplicas) {
	for _, entry := range list {
		var pair [2]int32
		if _, err := fmt.Sscanf(entry, "%d:%d", &pair[0], &pair[1]); err != nil {
			t.all = t.all || strings.TrimSpace(entry) == "*"
			continue
		}
		if t.pairs == nil {
			t.pairs = map[[2]int32]bool{}
		}
		t.pairs[pair] = true
	}
	return t
}

func (t throttledReplicas) has(p *Partition) bool {
	return t.all || t.pairs[[2]int32{p.number, int32(p.env.NodeID)}]
}

// LeaderThrottled reports whether leader.replication.throttled.replicas names this replica.
func (p *Partition) LeaderThrottled() bool { return p.Config().leaderThrottled.has(p) }

// FollowerThrottled reports whether follower.replication.throttled.replicas names this replica.
func (p *Partition) FollowerThrottled() bool { return p.Config().followerThrottled.has(p) }
