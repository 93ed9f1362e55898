package seglog

import (
	"errors"

	"github.com/kalda/kalda/internal/format/batch"
)

// The batches are the source of truth. Indexes, the epoch file, producer snapshots and checkpoints are
// derived from them and written lazily, so a startup must expect them to be incomplete. But they must never
// contradict the batches. Three functions ensure that:
//
//  1. invalidateFrom runs before batches are truncated or replaced.
//  2. invalidateBeyondEnd runs before batches are appended at offsets that a file may still describe.
//  3. SyncBeforeRemoval runs before old batches are deleted, because the producer snapshot that summarizes
//     them cannot be rebuilt once they are gone. A checkpoint has normally synced that snapshot already, with
//     its segment; see syncSnapshots.
//
// Files that another program or an earlier release of Kalda wrote are checked when the log is loaded: see
// verify_derived.go.

// invalidateFrom durably removes the journal marker, lowers the recovery point to o and removes the later
// producer snapshots, so that the next startup rebuilds the derived files from the batches at o and after.
// The call is harmless if the truncation or replacement then does not happen. The caller holds mu.
func (l *Log) invalidateFrom(o batch.Offset) error {
	if err := l.removeJournalMarker(); err != nil { // dropSnapshotsAfter syncs the folder.
		return err
	}
	l.flushes.lowerRecoveryPoint(o)
	if err := l.dir.lowerCheckpoints(l); err != nil {
		return err
	}
	return l.dropSnapshotsAfter(o)
}

// dropSnapshotsAfter durably removes the producer snapshots after offset o. The owner's next replay then
// begins at or before o, and completes the transaction indexes from there. The caller holds mu.
func (l *Log) dropSnapshotsAfter(o batch.Offset) error {
	err := l.dropSnapshots(func(x batch.Offset) bool { return x > o })
	if err != nil || !l.folder.isOnDisk() {
		return err
	}
	return l.dir.fs.SyncDir(l.Path())
}

// invalidateBeyondEnd corrects the files that describe offsets at or after the end of the log, before a batch
// of the given epoch is appended there. Such files are left by a truncation, a power loss, a leader that
// wrote no records, or a deleted topic of the same name. They do no harm until the log grows again, since a
// startup limits their offsets to the end of the log. The caller holds mu.
func (l *Log) invalidateBeyondEnd(epoch batch.Epoch) error {
	if err := l.epochs.correctFile(l.dir.fs, &l.folder, epoch, l.EndOffset()); err != nil {
		return err
	}
	if l.end.checkpointsAreWithin() {
		return nil
	}
	err := errors.Join(l.dir.lowerCheckpoints(l), l.dir.lowerHighWatermarks(l))
	l.end.setCheckpointsWithin(err == nil)
	return err
}

// SyncBeforeRemoval prepares for the removal of batches before offset o, the base of a segment. It flushes
// the log up to o, syncs the producer snapshot at o, and then moves the recovery point on disk at least to o.
// Recovery will therefore neither discard the snapshot nor conclude that a power loss has caused the missing
// batches. The caller holds neither flushMu nor mu.
func (l *Log) SyncBeforeRemoval(o batch.Offset) error {
	if l.dir.standalone {
		return nil
	}
	if l.RecoveryPoint() < o {
		if err := l.Flush(); err != nil {
			return err
		}
	}
	l.mu.Lock()
	l.snapshots.markUnsynced(o) // An earlier run may have left it unsynced.
	l.mu.Unlock()
	if err := l.syncSnapshots(); err != nil {
		return err
	}
	return l.dir.raiseRecoveryPoint(l, o)
}
