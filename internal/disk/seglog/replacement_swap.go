package seglog

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// Install makes the new log, which ends at offset end, the partition's. The caller prevents all changes of
// the old log meanwhile. The steps are:
//
//  1. Complete the new log's derived files, and sync it.
//  2. Durably reset the cleaned offset, because another replica's batches may be less compacted.
//  3. Give the old folder the name of a logdir.ReplacedFolder. After a crash here, a startup renames it back.
//  4. Give the new folder the partition's name, and sync the log directory.
//  5. Write the checkpoints, and delete the old folder.
//
// swapped says which log is the partition's now, also after an error. If the old log was not open, the new
// one is closed too, for Dir.Open.
func (r *Replacement) Install(end batch.Offset) (swapped bool, err error) {
	l, d := r.target, r.target.dir
	if err := r.complete(end); err != nil {
		return false, err
	}
	current := d.Log(l.spec.Topic, l.spec.Partition)
	oldPath, err := r.swap(current)
	if err != nil {
		return false, l.wrapErr("swap in the repaired log", err)
	}
	if current != nil {
		current.closeSegmentFiles()
	}
	if err := d.fs.SyncDir(d.path); err != nil { // A power loss could take the next appends with the new name.
		l.mu.Lock()
		defer l.mu.Unlock()
		return true, l.failOnSyncError(syncFailure(err))
	}
	err = d.saveCheckpoints()
	if current == nil {
		err = errors.Join(err, r.leaveUnopened())
	} else {
		d.queue.push(l)
	}
	deleted, renameErr := d.renameToUniqueName(oldPath, l.spec.Topic, l.spec.Partition, logdir.SuffixDirDelete)
	if renameErr == nil { // Otherwise it was missing, or it stays as after a crash.
		d.scheduleRemoval(deleted, 0)
	}
	return true, err
}

// complete is step 1 of Install.
func (r *Replacement) complete(end batch.Offset) error {
	l := r.target
	if end > l.EndOffset() { // The old log ends in a gap.
		if err := r.RollAt(end); err != nil {
			return err
		}
	}
	l.mu.Lock()
	if r.old != nil {
		r.inheritStartAndEpochs()
	}
	l.dropDeletedEpochs()
	err := errors.Join(newEpochAudit(l).verifyAfterRepair(), r.writeSnapshot())
	l.mu.Unlock()
	return errors.Join(err, r.Sync())
}

// inheritStartAndEpochs copies what the batches do not show: the deletions since Begin, and the epochs of the
// remote tier, of compacted ranges and of a leader that has written nothing. The caller holds the target's
// mu.
func (r *Replacement) inheritStartAndEpochs() {
	l := r.target
	l.start.inherit(r.old.LeaderStart(), l.EndOffset())
	old := r.old.epochs.entries()
	if len(old) == 0 {
		return
	}
	earlier := slices.DeleteFunc(slices.Clone(l.epochs.entries()), func(e EpochEntry) bool {
		return e.Start >= old[0].Start || e.Epoch > old[0].Epoch
	})
	sameEpoch := func(a, b EpochEntry) bool { return a.Epoch == b.Epoch }
	l.epochs.set(slices.CompactFunc(slices.Concat(earlier, old), sameEpoch))
	if l.EndOffset() < r.old.EndOffset() {
		l.epochs.truncateEnd(l.EndOffset())
	}
}

// swap takes steps 2 to 4 of Install, without the sync, and returns the old folder's new path. current is the
// open log of that name, or nil.
func (r *Replacement) swap(current *Log) (oldPath string, err error) {
	l, d, tp := r.target, r.target.dir, r.target.topicPartition()
	if current != nil {
		current.flushMu.Lock()
		defer current.flushMu.Unlock()
		current.mu.Lock()
		defer current.mu.Unlock()
		if current.life.isClosed() {
			return "", ErrClosed
		}
		current.folder.beginRename()
		defer current.folder.endRename()
	}
	if err := r.resetCleanedOffset(current); err != nil {
		return "", err
	}
	end := l.EndOffset()
	replaced := logdir.ReplacedFolder{TopicID: l.spec.ID, LastEpoch: l.epochs.epochAt(end - 1), End: end}
	livePath := filepath.Join(d.path, tp.String())
	oldPath = sidefile.UnusedReplacedPath(d.fs, d.path, tp, replaced)
	if err := d.fs.Rename(livePath, oldPath); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if err := l.renameFolder(livePath); err != nil {
		if undo := d.fs.Rename(oldPath, livePath); !errors.Is(undo, fs.ErrNotExist) {
			err = errors.Join(err, syncFailure(undo)) // Only a startup can then put the folder back.
		}
		return "", err
	}
	if current != nil {
		current.folder.setPath(oldPath)
		current.life.close()
		for _, s := range current.segments() {
			s.removed.Store(true)
		}
	}
	l.isFuture.Store(false)
	l.end.setCheckpointsWithin(false)
	l.start.forgetDurable()
	d.checkpointMu.Lock()
	defer d.checkpointMu.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.logs[tp] = l
	delete(d.unopened, tp)
	return oldPath, nil
}

// resetCleanedOffset is step 2 of Install. The entry stays, because it shows that the log was compacted.
func (r *Replacement) resetCleanedOffset(current *Log) error {
	l, d, tp := r.target, r.target.dir, r.target.topicPartition()
	start := l.LocalStart()
	d.checkpointMu.Lock()
	d.mu.Lock()
	_, listed := d.cleanedOffsets.entries[tp]
	compacted := listed || current != nil && current.CleanedOffset() >= 0 // The entry may not be written yet.
	if compacted {
		d.cleanedOffsets.set(tp, start)
	}
	d.mu.Unlock()
	d.checkpointMu.Unlock()
	if !compacted {
		return nil
	}
	l.compaction.setCleaned(start)
	if current != nil {
		current.compaction.lowerCleaned(start)
	}
	return d.saveCheckpoints()
}

func (r *Replacement) leaveUnopened() error {
	l, d, tp := r.target, r.target.dir, r.target.topicPartition()
	err := l.Close()
	d.checkpointMu.Lock()
	defer d.checkpointMu.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.logs, tp)
	d.unopened[tp] = true
	d.recoveryPoints.entries[tp] = l.RecoveryPoint() // Open trusts it, even if its checkpoint has failed.
	return err
}
