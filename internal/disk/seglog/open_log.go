package seglog

import (
	"fmt"

	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// openExistingWithStart calls openExisting, and sets LocalStart and LeaderStart. start is the log's entry in
// the checkpoint of start offsets, if hasStart is set.
func (ld *loader) openExistingWithStart(
	start batch.Offset, hasStart bool, recoveryPoint batch.Offset, hasRecoveryPoint bool,
) error {
	l := ld.log
	l.start.initLocal(start)
	if !hasStart && (l.Tiered() || l.spec.topicConfigUnknown) {
		var err error
		if start, err = ld.assumedLogStart(); err != nil {
			return err
		}
	}
	l.start.pinAt(start) // While a tiered log loads, it keeps the epochs from this offset on.
	if err := ld.openExisting(recoveryPoint, hasRecoveryPoint); err != nil {
		return err
	}
	// A killed process may have created, renamed or removed files without a sync. The log now relies on the
	// names that it found, so a later power loss must not undo them, and bring truncated segments back.
	if !l.dir.cleanShutdown {
		if err := l.dir.fs.SyncDir(l.Path()); err != nil {
			return err
		}
	}
	l.start.finishOpening(start, hasStart || l.Tiered())
	return nil
}

// openExisting opens a log that is on disk. recoveryPoint is its entry in the checkpoint, if hasRecoveryPoint
// is set. How much is read depends on how the last run ended:
//
//   - After a clean shutdown, the recovery point is the end of the log, and loading waits for the first use.
//     If the recovery point is before the active segment or the start offset, the log is loaded now.
//   - After a kill, the indexes are trusted and only the last batches are verified. See boot.go.
//   - After a power loss, all batches from the recovery point on are verified.
//   - Without a recovery point, the whole log is verified.
func (ld *loader) openExisting(recoveryPoint batch.Offset, hasRecoveryPoint bool) error {
	l := ld.log
	d := l.dir
	err := ld.matchTopicID()
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := ld.listFolder(); err != nil {
		return err
	}
	s := l.active()
	switch {
	case s == nil:
		l.end.publish(l.LocalStart())
		l.flushes.restartAt(l.LocalStart())
		l.life.markLoaded()
		return l.dropSnapshots(func(o batch.Offset) bool { return o > l.EndOffset() })
	case d.cleanShutdown && hasRecoveryPoint && recoveryPoint >= max(s.base, l.LocalStart()):
		l.end.publish(recoveryPoint)
		l.flushes.restartAt(recoveryPoint)
		return nil
	case d.cleanShutdown && hasRecoveryPoint:
		l.flushes.restartAt(allSynced)
		err = ld.run()
		l.flushes.restartAt(l.EndOffset())
		l.closeSegmentFiles()
		return err
	}
	defer l.closeSegmentFiles()
	// Verification may begin before the log start, because the owner's replay also reads those batches.
	if hasRecoveryPoint {
		ld.recovery.from = max(recoveryPoint, l.FirstSegmentBase())
	}
	l.flushes.restartAt(ld.recovery.from)
	switch {
	case d.MayHaveLostWrites() && !d.isOffline(l.topicPartition()):
		ld.recovery.mode = verifyUnsynced
	case hasRecoveryPoint:
		ld.recovery.mode = verifyTails
	default:
		ld.recovery.mode = verifyBatches
	}
	if err = ld.run(); err == nil && d.cleanShutdown {
		l.flushes.restartAt(l.EndOffset())
	}
	if err == nil && l.EndOffset() < recoveryPoint {
		l.recordShortening()
	}
	return err
}

// matchTopicID compares the topic id in the folder's partition.metadata with Spec.ID. If the Spec has no id,
// it takes the folder's. If the folder has no id, Spec.ID is written to it, unless RequireTopicID is set.
func (ld *loader) matchTopicID() error {
	l := ld.log
	var none [16]byte
	switch id, err := sidefile.ReadTopicID(l.dir.fs, l.Path()); {
	case err != nil || id == l.spec.ID:
		return err
	case l.spec.ID == none:
		l.spec.ID = id
		return nil
	case id != none:
		return fmt.Errorf("%s: %w: found %x, expected %x", l.filePath(logdir.FilePartitionMetadata), ErrTopicIDMismatch, id, l.spec.ID)
	case l.dir.opts.RequireTopicID:
		return fmt.Errorf("%s is missing, so the folder may be a deleted topic's; the folder will be checked at the node's next startup",
			l.filePath(logdir.FilePartitionMetadata))
	}
	// If the disk is full, the log opens without partition.metadata, because retention can free space only in an
	// open log. A later startup writes the file.
	if err := l.writePartitionMetadata(); !vfs.LacksSpace(err) {
		return err
	}
	return nil
}

// assumedLogStart returns the log start for a tiered log that the checkpoint does not list. The result is the
// start of the first leader epoch, or 0. A result that is too low is the safer error, since one that is too
// high would have remote segments deleted. Only transient errors are returned.
func (ld *loader) assumedLogStart() (batch.Offset, error) {
	b, err := vfs.ReadFile(ld.log.dir.fs, ld.log.filePath(logdir.FileEpochs))
	if vfs.IsTransient(err) {
		return 0, err
	}
	if epochs, _ := logdir.DecodeEpochs(b); len(epochs) > 0 {
		return epochs[0].Start, nil
	}
	return 0, nil
}
