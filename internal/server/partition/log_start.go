package partition

import (
	"slices"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// ToHighWatermark asks DeleteRecords to delete everything that is committed.
const ToHighWatermark batch.Offset = -1

// DeleteRecords moves the log start offset, in memory, and returns the offset that it resolved.
func (p *Partition) DeleteRecords(o batch.Offset) (batch.Offset, kerr.Code) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o == ToHighWatermark {
		o = p.HW()
	}
	cfg := &p.Config().Log
	switch {
	case !p.IsLeader():
		return 0, kerr.NotLeaderOrFollower
	case cfg.Compact && !cfg.Delete: // An empty cleanup.policy does allow deletion by hand.
		return 0, kerr.PolicyViolation
	case o < 0 || o > p.HW():
		return 0, kerr.OffsetOutOfRange
	}
	if err := p.Log().SetStart(o); err != nil {
		return 0, p.StorageError("moving the log's start", err)
	}
	p.updateLastStable()
	p.wakeFollowers()
	return o, kerr.None
}

// Retain deletes the segments that are past retention and returns their number.
func (p *Partition) Retain(nowMs int64) (int, error) {
	p.mu.Lock() // The log may roll, which encodes the producers.
	defer p.mu.Unlock()
	if p.removed {
		return 0, nil
	}
	n, err := p.Log().Retain(nowMs, p.HW())
	if n > 0 {
		p.updateLastStable()
		p.wakeFollowers()
	}
	return n, err
}

// LowWatermark is the offset below which no live replica has records (KIP-107).
func (p *Partition) LowWatermark() batch.Offset {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.leader == nil {
		return p.LogStart()
	}
	return p.leader.LowWatermark(p.env.Brokers(), p.LogStart())
}

// AwaitLowWatermark is like Await for the low watermark. cancel withdraws the wait.
func (p *Partition) AwaitLowWatermark(offset batch.Offset, fn func(kerr.Code)) (cancel func()) {
	var n Notifications
	defer n.Wake()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.leader == nil {
		n.complete(fn, kerr.NotLeaderOrFollower)
		return func() {}
	}
	w := &offsetWaiter{offset, fn}
	p.lowWaiters = append(p.lowWaiters, w)
	p.completeLowWaiters(&n)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.lowWaiters = slices.DeleteFunc(p.lowWaiters, func(other *offsetWaiter) bool { return other == w })
	}
}

// LowWatermarkWaiters is the number of DeleteRecords requests that wait on the partition.
func (p *Partition) LowWatermarkWaiters() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.lowWaiters)
}

// completeLowWaiters collects the waits that the low watermark has reached. The caller holds mu and leads.
func (p *Partition) completeLowWaiters(n *Notifications) {
	if len(p.lowWaiters) == 0 {
		return
	}
	low := p.leader.LowWatermark(p.env.Brokers(), p.LogStart())
	p.lowWaiters = slices.DeleteFunc(p.lowWaiters, func(w *offsetWaiter) bool {
		if w.offset <= low {
			n.complete(w.fn, kerr.None)
		}
		return w.offset <= low
	})
}
