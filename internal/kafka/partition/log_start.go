package partition

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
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
	p.wakeFollowers()
	return kerr.None
}

// MetadataState returns the partition as the latest UpdateMetadata request described it, or nil in
// KRaft mode. Unlike the role, it marks the offline replicas, and names the leader of a replica that was
// stopped.
func (p *Partition) MetadataState() *meta.Partition {
	if !p.env.ZooKeeper {
		return nil
	}
	return p.env.Metadata().TopicByID(p.ID()).Partition(p.Number())
}

// Stopped reports whether the replica neither leads nor follows.
func (r *Role) Stopped() bool { return !r.Leading && !r.Following && !r.CatchingUp }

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

// PrepareRetention reports whether ApplyRetention has work. If that work deletes records that the leader or
// the remote tier may still have, PrepareRetention pins the log's LeaderStart, which must be written to a
// checkpoint before the deletion. Call it for all partitions before the first ApplyRetention, so that one
// checkpoint covers them all.
func (p *Partition) PrepareRetention(nowMs int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.removed {
		return false
	}
	end, err := p.Log().ExpiredUpTo(nowMs, p.retentionBound())
	if p.expiresLocally(end) {
		p.Log().PinLeaderStart()
	}
	return end != seglog.NoOffset || err != nil
}

// expiresLocally reports whether retention up to end deletes records that another replica or the remote tier
// may still have. The caller holds mu.
func (p *Partition) expiresLocally(end batch.Offset) bool {
	return (!p.IsLeader() || p.Log().Tiered() || p.HasGapIn(end-1, end)) && end > p.LogStart()
}

// ApplyRetention deletes the segments that are past retention and returns their number.
func (p *Partition) ApplyRetention(nowMs int64) (deleted int, err error) {
	return p.applyRetentionBefore(nowMs, math.MaxInt64)
}

// DeleteSegmentsBeforeStart is the part of ApplyRetention that depends on no retention setting: it deletes
// the segments whose records have all been deleted.
func (p *Partition) DeleteSegmentsBeforeStart(nowMs int64) (deleted int, err error) {
	return p.applyRetentionBefore(nowMs, p.LogStart())
}

// applyRetentionBefore keeps every segment that has an offset from limit on.
func (p *Partition) applyRetentionBefore(nowMs int64, limit batch.Offset) (deleted int, err error) {
	for {
		n, err := p.applyRetentionStep(nowMs, limit)
		deleted += n
		if n == 0 || err != nil || !p.Log().Tiered() {
			return deleted, err
		}
	}
}

// applyRetentionStep deletes the segments that sealExpired selects.
//
// The state of their producers is made durable first. On a full disk, that takes space from the directory's
// reserve. If the reserve is used up, or the log is damaged, the segments are deleted without a durable
// snapshot, because waiting would never end.
func (p *Partition) applyRetentionStep(nowMs int64, limit batch.Offset) (int, error) {
	log, end := p.Log(), seglog.NoOffset
	var basis *Config
	err := log.RetryIfDiskFull(func() (err error) {
		if end, basis, err = p.sealExpired(nowMs, limit, p.roll); err != nil || end == seglog.NoOffset {
			return err
		}
		return p.SyncProducerSnapshot(end)
	})
	damaged := errors.Is(err, seglog.ErrCorrupt) || errors.Is(err, fs.ErrNotExist)
	noSnapshot := end != seglog.NoOffset && (vfs.LacksSpace(err) || damaged) &&
		(!p.Log().Tiered() || end <= p.LogStart()) // A transaction that spans both tiers needs the snapshot.
	switch {
	case errors.Is(err, seglog.ErrChanged), errors.Is(err, seglog.ErrClosed):
		return 0, nil
	case noSnapshot:
		p.env.Log.Warn("deleting segments without a durable producer snapshot: a crash may lose the state of their producers",
			"partition", p.String(), "error", err)
		// Without an inode for a new segment, the active one stays until the others have made room.
		end, basis, err = p.sealExpired(nowMs, limit, log.RollWithoutSnapshot)
		if err != nil && !vfs.IsFull(err) {
			return 0, err
		}
	case err != nil || end == seglog.NoOffset:
		return 0, err
	}
	if !p.IsLeader() || log.Tiered() {
		p.savePinnedStart(end)
	}
	n, err := p.beginDeletion(log, end, basis, noSnapshot)
	if n > 0 {
		err = errors.Join(err, log.FinishDeletion())
	}
	if n > 0 && err == nil { // If the topic becomes tiered, its first segment no longer shows the log start.
		err = log.SaveEpochStart()
	}
	return n, err
}

// savePinnedStart spares deleteExpired a checkpoint under the mutex, and leaves any error to it. The leader
// applies retention at about the same time, so its start often moves during the first attempt.
func (p *Partition) savePinnedStart(end batch.Offset) {
	const attempts = 3
	for range attempts {
		p.mu.Lock()
		log := p.Log()
		if !p.removed && p.expiresLocally(end) {
			log.PinLeaderStart()
		}
		p.mu.Unlock()
		if log.StartSaved() || log.SaveStart() != nil {
			return
		}
	}
}

// beginDeletion drops the segments of log before end, unless the replica has changed in the meantime.
// basis is the configuration under which they have expired.
func (p *Partition) beginDeletion(
	log *seglog.Log, end batch.Offset, basis *Config, noSnapshot bool,
) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// A log that a move has swapped in meanwhile may lack the snapshot that was synced.
	if p.removed || p.Log() != log || end > p.retentionBound() {
		return 0, nil
	}
	n, err := p.deleteExpired(end, basis)
	if n > 0 {
		if noSnapshot {
			p.producers.requireSnapshot()
		}
		p.updateLastStable()
		p.wakeFollowers()
	}
	return n, err
}

// deleteExpired begins to delete the segments before end. Only on a leader does that move the partition's log
// start. The caller holds mu.
func (p *Partition) deleteExpired(end batch.Offset, basis *Config) (int, error) {
	log := p.Log()
	if p.expiresLocally(end) {
		log.PinLeaderStart()
		if err := log.SaveStart(); err != nil && !vfs.IsFull(err) {
			return 0, err
		}
	}
	// Any earlier step may have hung for hours, during which an operator has raised the retention.
	n, err := log.BeginDeletionIf(end, func() bool { return p.Config().Log == basis.Log })
	if err == nil && p.IsLeader() {
		err = log.SetStart(p.EarliestOffset())
	}
	return n, err
}

// SaveStart makes the log start durable.
func (p *Partition) SaveStart() error {
	return p.reportIfError("saving the log's start", p.Log().SaveStart())
}

// ExpiredLocally returns how many offsets below pos.LogStart only this replica's own retention has deleted. A
// fetch at pos sends that number as tags.ExpiredLocally.
//
// A leader's start counts only once it is durable here, because the leader then acknowledges DeleteRecords.
func (p *Partition) ExpiredLocally(pos Position) batch.Offset {
	return max(pos.LogStart-min(p.Log().LeaderStart(), batch.Offset(p.savedStart.Load())), 0)
}

// StartUnreported reports whether the last FetchPosition found the leader's start not yet durable.
func (p *Partition) StartUnreported() bool {
	return batch.Offset(p.savedStart.Load()) != p.Log().LeaderStart()
}

// TagExpiredLocally adds the result of ExpiredLocally to a partition of a Fetch request.
func TagExpiredLocally(fields *kmsg.Tags, n batch.Offset) {
	if n > 0 {
		fields.Set(tags.ExpiredLocally, binary.BigEndian.AppendUint64(nil, uint64(n)))
	}
}

// sealExpired returns the base of the first segment that retention keeps, or NoOffset if it keeps all. If all
// have expired, that is the end of the log, where it calls roll to start a new segment. basis is the
// configuration that has decided.
//
// Of the segments whose records stay in the remote tier, it selects only one. A crash can interrupt a
// deletion after any segment, and only the snapshot there knows the transactions that span both tiers.
func (p *Partition) sealExpired(
	nowMs int64, limit batch.Offset, roll func(int64) error,
) (end batch.Offset, basis *Config, err error) {
	p.mu.Lock() // A roll encodes the producers.
	defer p.mu.Unlock()
	if p.removed {
		return seglog.NoOffset, p.appliedConfig, nil
	}
	end, err = p.Log().ExpiredUpTo(nowMs, min(p.retentionBound(), limit))
	if err == nil && p.Log().Tiered() && end > p.LogStart() {
		end, err = nextLocalStart(p.Log(), end)
	}
	if err == nil && end == p.LEO() {
		err = roll(nowMs)
	}
	return end, p.appliedConfig, err
}

// nextLocalStart returns the end of a tiered log's first segment, given that those before offset expired may
// be deleted. If that segment's file is missing, no snapshot can be rebuilt from it. The result is then the
// first end of an expired segment that still has its snapshot.
func nextLocalStart(log *seglog.Log, expired batch.Offset) (batch.Offset, error) {
	sealed, err := log.SealedSegmentsFrom(0)
	if len(sealed) == 0 {
		return expired, err
	}
	if !sealed[0].IsMissing() {
		return sealed[0].End, nil
	}
	for _, s := range sealed {
		at, _, err := log.LatestProducerSnapshot(s.End)
		if err != nil || at == s.End || s.End >= expired {
			return s.End, err
		}
	}
	return expired, nil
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
	p.lowWatermarkWaiters = append(p.lowWatermarkWaiters, w)
	p.completeLowWatermarkWaiters(&n)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.lowWatermarkWaiters = slices.DeleteFunc(p.lowWatermarkWaiters,
			func(other *offsetWaiter) bool { return other == w })
	}
}

// LowWatermarkWaiters is the number of DeleteRecords requests that wait on the partition.
func (p *Partition) LowWatermarkWaiters() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.lowWatermarkWaiters)
}

// completeLowWatermarkWaiters adds the waiters whose offset the low watermark has reached to n. The caller
// holds mu and leads.
func (p *Partition) completeLowWatermarkWaiters(n *Notifications) {
	if len(p.lowWatermarkWaiters) == 0 {
		return
	}
	low := p.leader.LowWatermark(p.env.Brokers(), p.MetadataState(), p.LogStart())
	p.lowWatermarkWaiters = slices.DeleteFunc(p.lowWatermarkWaiters, func(w *offsetWaiter) bool {
		if w.offset <= low {
			n.AddCompletion(w.fn, kerr.None)
		}
		return w.offset <= low
	})
}
