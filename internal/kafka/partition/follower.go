package partition

import (
	"errors"
	"fmt"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// ErrRoleChanged means that a fetch was answered for a leader epoch that this replica no longer follows.
var ErrRoleChanged = errors.New("the replica no longer follows this leader epoch")

// Position is the start, the end and the last leader epoch of a follower's log.
type Position = replica.Position

// Fetched is a leader's answer for one partition.
type Fetched struct {
	Records                 []byte // The last batch may be cut off.
	HighWatermark, LogStart batch.Offset
}

// asFollower runs fn under the mutex if the replica still follows, or catches up, in leaderEpoch.
func (p *Partition) asFollower(leaderEpoch int32, fn func() error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r := p.Role(); !r.Following && !r.CatchingUp || r.LeaderEpoch != leaderEpoch || p.removed {
		return ErrRoleChanged
	}
	if p.Offline() {
		return ErrOffline
	}
	return fn()
}

// asFollowerAt is asFollower for the answer to a fetch at an offset. It refuses that answer if the log now
// ends elsewhere, as it can after the partition has moved to another fetcher.
func (p *Partition) asFollowerAt(leaderEpoch int32, offset batch.Offset, fn func() error) error {
	return p.asFollower(leaderEpoch, func() error {
		if offset != p.LEO() {
			return fmt.Errorf("the fetch was for offset %d, but this replica's log now ends at %d", offset, p.LEO())
		}
		return fn()
	})
}

// FetchPosition returns what the follower reports in its next fetch.
func (p *Partition) FetchPosition(leaderEpoch int32) (pos Position, err error) {
	if err := p.awaitSync(); err != nil {
		return pos, err
	}
	err = p.asFollower(leaderEpoch, func() error {
		pos, err = p.position()
		return err
	})
	return pos, err
}

// StoppedPosition is FetchPosition for a replica that neither leads nor follows.
func (p *Partition) StoppedPosition() (Position, error) {
	if err := p.awaitSync(); err != nil {
		return Position{}, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.Role().Stopped() || p.removed || p.Offline() {
		return Position{}, ErrRoleChanged
	}
	if err := p.SaveStart(); err != nil {
		return Position{}, err
	}
	return p.position()
}

// position returns the position that the replica reports to a leader. The caller holds mu.
func (p *Partition) position() (pos Position, err error) {
	if p.UnfitForRole() && p.Role().Following {
		return replica.WithdrawnPosition(p.LogStart(), seglog.NoEpoch), nil
	}
	pos.LastEpoch = seglog.NoEpoch
	if p.LEO() > p.LogStart() {
		if _, err := p.Log().LatestEpoch(); err != nil { // Loading the log may move its end.
			return pos, p.reportIfError("reading leader epochs", err)
		}
		if err := p.dropDamagedTail(); err != nil {
			return pos, err
		}
		if hole := p.holeKeepingOutOfISR(); hole != nil {
			return p.positionBefore(hole)
		}
		pos.LastEpoch, err = p.Log().EpochAt(p.LEO() - 1)
	} else if p.LEO() > 0 && !p.Role().CatchingUp { // A log that never had records stays unread.
		// An unclean election may have lost the deleted records, so the leader may have others at their offsets.
		pos.LastEpoch, err = p.Log().LatestEpoch()
		err = p.reportIfError("reading leader epochs", err)
	}
	if err != nil {
		return pos, err
	}
	if p.offsetsAwaitingSync() > 0 { // The log or its configuration has changed since awaitSync.
		return pos, errNotSynced
	}
	pos.LogStart, pos.LogEnd = p.LogStart(), p.LEO()
	if p.Log().StartSaved() {
		p.savedStart.Store(int64(p.Log().LeaderStart()))
	}
	return pos, nil
}

// Busy reports whether an operation holds the replica, such as a truncation, which syncs meanwhile. A
// fetcher then passes over it, so that its other partitions do not wait.
func (p *Partition) Busy() bool {
	if !p.mu.TryLock() {
		return true
	}
	p.mu.Unlock()
	return false
}

// reportIfError passes an error of the log, if there is one, to the directory and returns it.
func (p *Partition) reportIfError(operation string, err error) error {
	if err != nil {
		_ = p.ReportStorageError(operation, err)
	}
	return err
}

// AppendFetched appends what the leader sent for a fetch at offset, and adopts its watermarks. If a batch is
// damaged, the ones before it are appended and the error is returned.
func (p *Partition) AppendFetched(leaderEpoch int32, offset batch.Offset, f Fetched) error {
	records, damage := ValidPrefix(f.Records, batch.Epoch(leaderEpoch))
	ordered := seglog.OrderedPrefix(records)
	if len(ordered) == 0 && len(records) > 0 {
		damage = fmt.Errorf("the leader sent an invalid batch: %w", seglog.ErrOutOfOrder)
	}
	var n Notifications
	defer n.Resume()
	return p.asFollowerAt(leaderEpoch, offset, func() error {
		if err := p.discardIfUnverifiable(f.LogStart); err != nil {
			return err
		}
		switch err := p.reportIfError("append", p.appendReplicated(ordered, f.LogStart)); {
		case err == nil:
			p.noteWrites(max(offset, f.HighWatermark), p.env.Now().UnixMilli())
			p.updateDoubtAfterFetch(f)
		case vfs.LacksSpace(err): // The watermarks let retention and DeleteRecords free space here.
			damage = err
		default:
			return err
		}
		p.advanceHighWatermark(replica.FollowerHighWatermark(p.HW(), f.HighWatermark, p.LEO()), &n)
		if err := p.raiseLogStart(f.LogStart); err != nil {
			return err
		}
		return damage
	})
}

// discardIfUnverifiable empties a follower's log if the leader has deleted all of its offsets and could not
// check its last records. The caller holds mu.
func (p *Partition) discardIfUnverifiable(leaderStart batch.Offset) error {
	role, end := p.Role(), p.LEO()
	if !role.Following || leaderStart < end || end == p.LogStart() {
		return nil
	}
	last, err := p.Log().EpochAt(end - 1)
	if err != nil {
		return p.reportIfError("reading leader epochs", err)
	}
	local := Position{LogEnd: end, LastEpoch: last}
	if !replica.TailIsUnverifiable(local, p.HW(), leaderStart, batch.Epoch(role.LeaderEpoch)) {
		return nil
	}
	return p.discardAll(leaderStart)
}

// discardAll deletes all records and producers of a log that ends at or before the leader's log start. The
// replica may be in the ISR, so the log keeps its end offset even if the process is killed meanwhile. It also
// keeps its last epoch, which reveals a later unclean election. The caller holds mu.
func (p *Partition) discardAll(leaderStart batch.Offset) error {
	log, end := p.Log(), p.LEO()
	roll := func() error { return log.RollWithoutSnapshot(p.env.Now().UnixMilli()) }
	if err := log.RetryIfDiskFull(roll); err != nil {
		// Retention can then delete the committed segments, which frees an inode for the next attempt.
		return errors.Join(p.reportIfError("roll", err), p.raiseLogStart(leaderStart))
	}
	// Once the batches are deleted, only the epoch checkpoint has the last epoch, so it is synced first. As in
	// retention, the deletion proceeds without that sync if the disk is full.
	if err := log.RetryIfDiskFull(func() error { return log.SyncBeforeRemoval(end) }); err != nil &&
		!vfs.LacksSpace(err) {
		return p.reportIfError("emptying the log", err)
	}
	p.env.Log.Info("the leader has deleted all offsets of this replica: emptying its log",
		"partition", p.String(), "logEnd", end, "leaderLogStart", leaderStart)
	p.producers.discard()
	err := log.DeleteProducerSnapshots()
	if err == nil {
		_, err = log.DeleteBefore(end)
	}
	if err == nil {
		err = log.SetStart(end) // An empty segment may begin earlier.
	}
	p.hw.Store(int64(max(p.HW(), p.LogStart())))
	p.consumers.WakeAll()
	return p.reportIfError("emptying the log", err)
}

// ValidPrefix returns the leading batches that are intact.
//
// It also stops at a batch of a later epoch than the one followed. A leader sends from its file without a
// lock; if it is deposed meanwhile, the file may already hold its successor's records (KAFKA-18723).
func ValidPrefix(records []byte, leaderEpoch batch.Epoch) ([]byte, error) {
	size := 0
	for size < len(records) {
		entry, _, err := batch.NextEntry(records[size:])
		if errors.Is(err, batch.ErrShort) {
			break
		}
		if err == nil {
			err = batch.VerifyEntry(entry)
		}
		if err == nil && !batch.IsLegacy(entry) && batch.View(entry).LeaderEpoch() > leaderEpoch {
			err = fmt.Errorf("its leader epoch %d is later than this follower's current leader epoch %d", batch.View(entry).LeaderEpoch(), leaderEpoch)
		}
		if err != nil {
			return records[:size], fmt.Errorf("the leader sent an invalid batch: %w", err)
		}
		size += len(entry)
	}
	return records[:size], nil
}

// appendReplicated appends valid batches with as few writes as segments allow. The caller holds mu.
func (p *Partition) appendReplicated(records []byte, leaderStart batch.Offset) error {
	if len(records) == 0 {
		return nil
	}
	// After DeleteRecords the leader's log can start in the middle of a batch. A follower whose log ends there
	// holds only deleted offsets, and discards them so that it can append the whole batch.
	if base := batch.View(records).BaseOffset(); base < p.LEO() && max(p.LogStart(), leaderStart) >= p.LEO() {
		if err := p.truncate(base, true); err != nil {
			return err
		}
	}
	if err := p.loadProducers(); err != nil {
		return err
	}
	segments := p.Log().SegmentCount()
	for len(records) > 0 {
		size := segmentPrefix(records, p.Config().Log.SegmentBytes)
		if err := p.appendBatches(records[:size]); err != nil {
			return err
		}
		records = records[size:]
	}
	if p.Log().SegmentCount() > segments {
		p.scheduleTiering()
	}
	return nil
}

// segmentPrefix returns the size of the leading batches that fit into one segment, at least one batch.
func segmentPrefix(records []byte, segmentBytes int64) (size int) {
	const maxOffsetSpan = 1 << 30 // Indexes hold 32-bit offsets, and compaction leaves gaps.
	first := batch.View(records).BaseOffset()
	for size < len(records) {
		entry, _, _ := batch.NextEntry(records[size:])
		if size > 0 && (int64(size+len(entry)) > segmentBytes ||
			batch.View(entry).BaseOffset()-first > maxOffsetSpan) {
			break
		}
		size += len(entry)
	}
	return size
}

// appendBatches appends batches with one write and applies them to the producer state. The caller holds mu.
func (p *Partition) appendBatches(records []byte) error {
	log := p.Log()
	if cfg := p.Config().Log; int64(len(records)) > cfg.SegmentBytes { // segment.bytes was lowered since.
		cfg.SegmentBytes = int64(len(records))
		log.SetConfig(cfg)
		defer func() { log.SetConfig(p.Config().Log) }()
	}
	end := p.LEO()
	err := p.appendToLog(p.env.Now().UnixMilli(), records)
	if p.Config().SyncEveryAppend {
		p.Log().QueueSync()
	}
	if p.LEO() == end {
		return err
	}
	for len(records) > 0 {
		var entry []byte
		entry, records, _ = batch.NextEntry(records)
		if batch.IsLegacy(entry) {
			continue
		}
		if err := p.recordProducer(entry); err != nil {
			return err
		}
	}
	return err
}

// TruncateDiverged removes the records that the leader's answer shows it does not have.
func (p *Partition) TruncateDiverged(
	leaderEpoch int32, fetchOffset batch.Offset, leader replica.EpochEnd,
) error {
	return p.asFollowerAt(leaderEpoch, fetchOffset, func() error {
		epoch, end, err := p.Log().EndOffsetForEpoch(leader.Epoch)
		if err != nil {
			return p.reportIfError("reading leader epochs", err)
		}
		offset := replica.PlanTruncation(leader, replica.EpochEnd{Epoch: epoch, End: end}, p.LEO())
		if offset == p.LEO() && offset == p.LogStart() && leader.Epoch >= 0 {
			// An empty log has reported an epoch without records, which the leader does not know.
			p.Log().AssignEpoch(leader.Epoch, offset)
			return nil
		}
		return p.truncateTail(offset)
	})
}

// ResetToLeader brings a log that ends outside the leader's offsets back into them.
func (p *Partition) ResetToLeader(leaderEpoch int32, fetchOffset, leaderStart, leaderEnd batch.Offset) error {
	return p.asFollowerAt(leaderEpoch, fetchOffset, func() error {
		offset, discard := replica.PlanReset(leaderStart, leaderEnd, p.LEO())
		if !discard {
			return p.truncateTail(offset)
		}
		p.env.Log.Info("the leader has deleted all offsets of this replica: starting at the leader's log start offset",
			"partition", p.String(), "logEnd", p.LEO(), "leaderLogStart", offset)
		return p.reportIfError("truncate", p.truncate(offset, true))
	})
}

// truncateTail logs and carries out a truncation that the leader asked for. The caller holds mu.
func (p *Partition) truncateTail(offset batch.Offset) error {
	if offset < 0 || offset >= p.LEO() {
		return fmt.Errorf("the leader rejects a fetch at offset %d, but its response gives the invalid truncation offset %d", p.LEO(), offset)
	}
	// A gap before the offset may come from a damaged base offset, so it is fetched again.
	offset, err := p.Log().EndBefore(offset)
	if err != nil {
		return p.reportIfError("truncate", err)
	}
	log := p.env.Log.With("partition", p.String(), "from", p.LEO(), "to", offset, "leader", p.Role().Leader)
	if offset < p.HW() {
		log.Warn("truncating committed records: the leader was elected without them", "highWatermark", p.HW())
	} else {
		log.Info("truncating records that the leader does not have")
	}
	p.env.Metrics.Truncations.Inc()
	return p.reportIfError("truncate", p.truncate(offset, false))
}

// truncate makes offset the end of the log, or of a new empty log, and drops the state that was derived from
// the removed records. The caller holds mu.
func (p *Partition) truncate(offset batch.Offset, discard bool) (err error) {
	p.producers.discard()
	p.savedStart.Store(min(p.savedStart.Load(), int64(offset)))
	if !discard && p.Log().Tiered() && offset < p.LocalStart() {
		// The leader epochs and producers at that offset are gone. The next fetch is at the log start, and the
		// leader's response makes the follower restore them from remote storage.
		offset, discard = min(offset, p.LogStart()), true
	}
	p.hw.Store(int64(min(p.HW(), offset)))
	if !discard {
		err = p.Log().TruncateTo(offset)
	} else if err = p.Log().TruncateFully(offset); err == nil && p.Log().Tiered() {
		err = p.Log().SetStart(offset)
	}
	p.hw.Store(int64(max(p.HW(), p.LogStart())))
	p.consumers.WakeAll()
	return err
}
