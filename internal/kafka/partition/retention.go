package partition

import (
	"errors"
	"io/fs"
	"math"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// Retention deletes a replica's expired local segments. A deletion takes these steps. The partition's mu is
// released between them, so that appends continue:
//
//  1. sealExpired selects the segments.
//  2. The state of their producers is made durable, and so is the leader's log start where that stays.
//  3. beginDeletion checks that the selection still holds, and drops the segments from the log.
//  4. The log finishes the deletion on disk.
type Retention struct {
	p     *Partition
	nowMs int64
	limit batch.Offset // Every segment that has an offset from here on is kept.
}

// RetentionAt returns the replica's retention as of the given time.
func (p *Partition) RetentionAt(nowMs int64) Retention {
	return Retention{p: p, nowMs: nowMs, limit: math.MaxInt64}
}

// Prepare reports whether Apply has work. If that work deletes records that the leader or the remote tier may
// still have, Prepare pins the log's LeaderStart, which must be written to a checkpoint before the deletion.
// Call it for all partitions before the first Apply, so that one checkpoint covers them all.
func (r Retention) Prepare() bool {
	p := r.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.removed {
		return false
	}
	end, err := p.Log().ExpiredUpTo(r.nowMs, p.retentionBound())
	if r.expiresLocally(end) {
		p.Log().PinLeaderStart()
	}
	return end != seglog.NoOffset || err != nil
}

// expiresLocally reports whether retention up to end deletes records that another replica or the remote tier
// may still have. The caller holds mu.
func (r Retention) expiresLocally(end batch.Offset) bool {
	p := r.p
	return (!p.IsLeader() || p.Log().Tiered() || p.HasGapIn(end-1, end)) && end > p.LogStart()
}

// DeleteBeforeStart is the part of Apply that depends on no retention setting: it deletes the segments whose
// records have all been deleted.
func (r Retention) DeleteBeforeStart() (deleted int, err error) {
	r.limit = r.p.LogStart()
	return r.Apply()
}

// Apply deletes the segments that are past retention and returns their number.
func (r Retention) Apply() (deleted int, err error) {
	for {
		n, err := r.step()
		deleted += n
		if n == 0 || err != nil || !r.p.Log().Tiered() {
			return deleted, err
		}
	}
}

// step deletes the segments that sealExpired selects.
//
// The state of their producers is made durable first. On a full disk, that takes space from the directory's
// reserve. If the reserve is used up, or the log is damaged, the segments are deleted without a durable
// snapshot, because waiting would never end.
func (r Retention) step() (int, error) {
	p := r.p
	log, end := p.Log(), seglog.NoOffset
	var basis *Config
	err := log.RetryIfDiskFull(func() (err error) {
		if end, basis, err = r.sealExpired(p.roll); err != nil || end == seglog.NoOffset {
			return err
		}
		return p.SyncProducerSnapshot(end)
	})
	damaged := errors.Is(err, seglog.ErrCorrupt) || errors.Is(err, fs.ErrNotExist)
	snapshotFailed := end != seglog.NoOffset && (vfs.LacksSpace(err) || damaged)
	// A transaction that spans both tiers needs the snapshot.
	noSnapshot := snapshotFailed && (!p.Log().Tiered() || end <= p.LogStart())
	switch {
	case errors.Is(err, seglog.ErrChanged), errors.Is(err, seglog.ErrClosed):
		return 0, nil
	case noSnapshot:
		p.env.Log.Warn("deleting segments without a durable producer snapshot: a crash may lose the state of their producers",
			"partition", p.String(), "error", err)
		// Without an inode for a new segment, the active one stays until the others have made room.
		end, basis, err = r.sealExpired(log.RollWithoutSnapshot)
		if err != nil && !vfs.IsFull(err) {
			return 0, err
		}
	case err != nil || end == seglog.NoOffset:
		return 0, err
	}
	if !p.IsLeader() || log.Tiered() {
		r.savePinnedStart(end)
	}
	n, err := r.beginDeletion(log, end, basis, noSnapshot)
	if n > 0 {
		err = errors.Join(err, log.FinishDeletion())
	}
	if n > 0 && err == nil { // If the topic becomes tiered, its first segment no longer shows the log start.
		err = log.SaveEpochStart()
	}
	return n, err
}

// sealExpired returns the base of the first segment that retention keeps, or NoOffset if it keeps all. If all
// have expired, that is the end of the log, where it calls roll to start a new segment. basis is the
// configuration that has decided.
//
// Of the segments whose records stay in the remote tier, it selects only one. A crash can interrupt a
// deletion after any segment, and only the snapshot there knows the transactions that span both tiers.
func (r Retention) sealExpired(roll func(int64) error) (end batch.Offset, basis *Config, err error) {
	p := r.p
	p.mu.Lock() // A roll encodes the producers.
	defer p.mu.Unlock()
	if p.removed {
		return seglog.NoOffset, p.appliedConfig, nil
	}
	end, err = p.Log().ExpiredUpTo(r.nowMs, min(p.retentionBound(), r.limit))
	if err == nil && p.Log().Tiered() && end > p.LogStart() {
		end, err = nextLocalStart(p.Log(), end)
	}
	if err == nil && end == p.LEO() {
		err = roll(r.nowMs)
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

// savePinnedStart spares deleteExpired a checkpoint under the mutex, and leaves any error to it. The leader
// applies retention at about the same time, so its start often moves during the first attempt.
func (r Retention) savePinnedStart(end batch.Offset) {
	p := r.p
	const attempts = 3
	for range attempts {
		p.mu.Lock()
		log := p.Log()
		if !p.removed && r.expiresLocally(end) {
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
func (r Retention) beginDeletion(
	log *seglog.Log, end batch.Offset, basis *Config, noSnapshot bool,
) (int, error) {
	p := r.p
	p.mu.Lock()
	defer p.mu.Unlock()
	// A log that a move has swapped in meanwhile may lack the snapshot that was synced.
	if p.removed || p.Log() != log || end > p.retentionBound() {
		return 0, nil
	}
	n, err := r.deleteExpired(end, basis)
	if n > 0 {
		if noSnapshot {
			p.producers.requireSnapshot()
		}
		p.updateLastStable()
		p.Fetches.wakeFollowers(p.leader)
	}
	return n, err
}

// deleteExpired begins to delete the segments before end. Only on a leader does that move the partition's log
// start. The caller holds mu.
func (r Retention) deleteExpired(end batch.Offset, basis *Config) (int, error) {
	p := r.p
	log := p.Log()
	if r.expiresLocally(end) {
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

// RollIfExpired seals the active segment of a tiered log once local retention has passed it, so that it can
// be copied and then deleted.
func (r Retention) RollIfExpired() error {
	p := r.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.removed || p.Offline() {
		return nil
	}
	end, err := p.Log().ExpiredUpTo(r.nowMs, p.HW())
	if err == nil && end == p.LEO() {
		err = p.roll(r.nowMs)
	}
	return err
}

// retentionBound returns the offset up to which retention may delete local segments. The caller holds mu.
func (p *Partition) retentionBound() batch.Offset {
	if !p.Log().Tiered() {
		return p.HW()
	}
	copied := p.LocalStart()
	if p.env.Remote != nil {
		copied = p.env.Remote.ConfirmedEnd(p)
	}
	return min(p.HW(), copied)
}
