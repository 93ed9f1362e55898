package partition

import (
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// ToHighWatermark asks DeleteRecords to delete everything that is committed.
const ToHighWatermark batch.Offset = -1

// DeleteRecords moves the log start offset, in memory, and returns the offset that it resolved.
func (p *Partition) DeleteRecords(o batch.Offset) (batch.Offset, kerr.Code) {
	var n Notifications
	defer n.Wake()
	p.mu.Lock()
	defer p.mu.Unlock()
	// Until a new leader has synced its log, the high watermark may be below records that were committed.
	hwIsStale := false
	if p.leader != nil && !p.Offline() {
		v := p.leaderView()
		p.advanceCommit(&v, &n) // The sync may have ended without onSync having run yet.
		hwIsStale = p.HW() < p.Role().epochStart && v.AwaitingSync > 0
	}
	if hwIsStale && (o == ToHighWatermark || o > p.HW()) {
		return 0, kerr.NotLeaderOrFollower // Clients retry it. Apache never sends LEADER_NOT_AVAILABLE here.
	}
	if o == ToHighWatermark {
		o = p.HW()
	}
	cfg := &p.Config().Log
	switch {
	case !p.IsLeader():
		return 0, kerr.NotLeaderOrFollower
	case p.Config().IsMirror(): // Its log start follows the source's.
		return 0, kerr.PolicyViolation
	case cfg.Compact && !cfg.Delete: // An empty cleanup.policy does allow deletion by hand.
		return 0, kerr.PolicyViolation
	case o < 0 || o > p.HW():
		return 0, kerr.OffsetOutOfRange
	}
	return o, p.moveLeaderStart(o)
}

// moveLeaderStart raises the log start in memory, and tells the followers. The caller holds mu and leads.
func (p *Partition) moveLeaderStart(o batch.Offset) kerr.Code {
	if err := p.Log().SetStart(o); err != nil {
		return p.ReportStorageError("advancing the log start offset", err)
	}
	p.updateLastStable()
	p.Fetches.wakeFollowers(p.leader)
	return kerr.None
}

// AdoptLogStart gives a stopped replica its leader's log start, as a fetch would.
func (p *Partition) AdoptLogStart(leaderStart batch.Offset) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.Role().Stopped() || p.removed || p.Offline() {
		return nil
	}
	// Its own high watermark no longer moves.
	if end := p.LEO(); leaderStart >= end && leaderStart > p.HW() && end > p.LogStart() {
		return p.discardAll(leaderStart)
	}
	return p.raiseLogStart(leaderStart)
}

// raiseLogStart moves the log start to the leader's, at most to the high watermark. The caller holds mu.
func (p *Partition) raiseLogStart(leaderStart batch.Offset) error {
	if start := min(leaderStart, p.HW()); start > p.Log().LeaderStart() {
		// Later snapshots replace the pruned share state, so they must be durable before the new start is.
		if p.Topic() == meta.ShareStateTopic {
			if err := p.Log().Flush(); err != nil && !vfs.IsFull(err) {
				return p.reportIfError("flush", err)
			}
		}
		if err := p.Log().SetStart(start); err != nil {
			return p.reportIfError("advancing the log start offset", err)
		}
		p.updateLastStable()
	}
	return nil
}

// SaveStart makes the log start durable.
func (p *Partition) SaveStart() error {
	return p.reportIfError("saving the log's start", p.Log().SaveStart())
}

// LowWatermark is the offset below which no replica that is live or electable has records (KIP-107).
func (p *Partition) LowWatermark() batch.Offset {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.leader == nil {
		return p.LogStart()
	}
	return p.leader.LowWatermark(p.env.Brokers(), p.MetadataState(), p.LogStart())
}

// AwaitLowWatermark is like NotifyOnCommit for the low watermark. cancel withdraws the wait.
func (p *Partition) AwaitLowWatermark(offset batch.Offset, fn func(kerr.Code)) (cancel func()) {
	var n Notifications
	defer n.Wake()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.leader == nil {
		n.AddCompletion(fn, kerr.NotLeaderOrFollower)
		return func() {}
	}
	w := &offsetWaiter{offset: offset, fn: fn}
	p.waiters.addLowWatermark(w)
	p.completeLowWatermarkWaiters(&n)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.waiters.cancelLowWatermark(w)
	}
}

// LowWatermarkWaiters is the number of DeleteRecords requests that wait on the partition.
func (p *Partition) LowWatermarkWaiters() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.waiters.lowWatermarkCount()
}

// completeLowWatermarkWaiters adds the waiters whose offset the low watermark has reached to n. The caller
// holds mu and leads.
func (p *Partition) completeLowWatermarkWaiters(n *Notifications) {
	if p.waiters.lowWatermarkCount() == 0 {
		return
	}
	low := p.leader.LowWatermark(p.env.Brokers(), p.MetadataState(), p.LogStart())
	p.waiters.completeLowWatermarks(low, n)
}
