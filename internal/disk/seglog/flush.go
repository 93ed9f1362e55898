package seglog

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// flushJob lists what one flush must sync. It is planned under the log's mu, and can run without it.
type flushJob struct {
	segs   []flushSegment
	active flushSegment // the active segment, even if it needs no sync; zero if there is none
	end    batch.Offset // the new recovery point
	epochs *epochFile   // the epoch file to write, or nil if this flush does not write it
	names  unsyncedNames

	batchesDurable bool // runFlush has synced the batches, even if an index or the epoch file then failed.
}

// flushSegment is a segment that a flushJob must sync, with its size when the job was planned.
type flushSegment struct {
	*segment
	size   int64
	sealed bool // Sync the offset index and the time index too.
}

// Flush makes everything that was appended so far durable, and moves the recovery point there. Appends
// continue meanwhile.
func (l *Log) Flush() error { return l.flush(l.dir.now(), false) }

// flush implements Flush. It holds flushMu throughout, which excludes truncations, and has three steps:
//
//  1. planFlush lists what is not durable yet, under mu.
//  2. runFlush syncs the listed files, without mu.
//  3. finishFlush moves the recovery point in memory, under mu. A later checkpoint writes the recovery
//     point to disk, so the recovery point on disk is never ahead of the synced batches.
//
// required is set if flush.messages, flush.ms or a group commit asks for the flush. Any failure to sync the
// batches then counts as ErrSync, after which the log refuses all changes and flushes, unless the sync could
// not even begin; see SyncNotAttempted. Once the batches are synced, a lack of space or descriptors for an
// index or the epoch file is not returned, because Append's caller would conclude that its batches are not in
// the log. The next checkpoint retries those files.
func (l *Log) flush(now int64, required bool) error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	_, err := l.flushLocked(now, required)
	return err
}

// SyncNotAttempted reports whether a flush has failed because it could not open a file. Unlike a failed sync,
// that drops no written bytes, so the flush may be repeated.
func SyncNotAttempted(err error) bool {
	lacksDescriptors := vfs.IsTransient(err) && !vfs.IsFull(err)
	return (lacksDescriptors || errors.Is(err, fs.ErrNotExist)) && !errors.Is(err, ErrSync)
}

// flushLocked is flush for a caller that holds flushMu. It also returns the job that it has run.
func (l *Log) flushLocked(now int64, required bool) (flushJob, error) {
	if !l.life.isLoaded() {
		return flushJob{}, nil
	}
	l.mu.Lock()
	j, err := l.planFlush(false)
	l.mu.Unlock()
	if err == nil {
		err = l.runFlush(&j)
	} else if !required || errors.Is(err, ErrClosed) {
		return j, err
	}
	if required && !j.batchesDurable && !errors.Is(err, ErrSync) && !SyncNotAttempted(err) {
		err = syncFailure(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if failure := l.life.failure(); failure != nil {
		err = failure // The kernel reports a failure only once, perhaps to a roll that synced meanwhile.
	}
	l.finishFlush(now, &j, err)
	if required && j.batchesDurable && vfs.IsTransient(err) && !errors.Is(err, ErrSync) {
		return j, nil
	}
	return j, err
}

// planFlush lists what is not durable yet, and clears the log's dirty flags. If closing is set, it includes
// the active segment's indexes. A standalone log's epoch file is included only if closing is set, because
// such a log takes its epochs from its batches when it is loaded. The caller holds mu.
func (l *Log) planFlush(closing bool) (flushJob, error) {
	if err := l.prepareForFlush(); err != nil {
		return flushJob{}, err
	}
	j := flushJob{end: l.EndOffset()}
	l.flushes.begin(j.end)
	if !l.folder.isOnDisk() {
		return j, nil
	}
	if s := l.active(); s != nil {
		// This write is only for tools that read the index files. After an error the entries stay in memory.
		_ = s.writeIndexes(0)
		j.active = flushSegment{segment: s, size: s.size.Load()}
	}
	j.segs = l.segments().dirty(closing)
	j.names = l.folder.takeUnsynced()
	if l.epochs.isDirty() && (closing || !l.dir.standalone) {
		j.epochs = l.epochs.takeFile()
	}
	return j, nil
}

// dirty returns the segments that a flush must sync. The caller holds the log's mu.
func (segs segmentList) dirty(closing bool) (dirty []flushSegment) {
	for i, s := range segs {
		size := s.size.Load()
		sealed := i+1 < len(segs) || closing
		if size > s.syncedBytes || (sealed && s.indexesDirty()) || s.txn.isDirty() {
			dirty = append(dirty, flushSegment{s, size, sealed})
		}
	}
	return dirty
}

// onlyEpochsDirty reports whether the epoch file is all that the log has to write. The caller holds mu.
func (l *Log) onlyEpochsDirty() bool {
	folderSynced := l.folder.isOnDisk() && !l.folder.hasUnsynced()
	return l.epochs.isDirty() && folderSynced && len(l.segments().dirty(false)) == 0
}

// runFlush syncs each segment's batches and indexes, writes the epoch file, and then syncs the folder and the
// log directory. A failure of an index or of the epoch file does not keep it from syncing the batches and the
// names of their files, because those batches are already in the log and may be acknowledged.
func (l *Log) runFlush(j *flushJob) error {
	var derivedErr error
	for _, s := range j.segs {
		if err := s.syncBatches(); err != nil {
			return errors.Join(l.wrapErr("flush "+s.filePath(logdir.SuffixLog), err), derivedErr)
		}
		if derivedErr != nil {
			continue
		}
		if err := s.syncIndexes(s.sealed); err != nil {
			derivedErr = l.wrapErr("flush "+s.filePath(logdir.SuffixLog), err)
		}
	}
	if j.epochs != nil && derivedErr == nil {
		derivedErr = l.wrapErr("write leader epochs", l.epochs.write(l.dir.fs, &l.folder, j.epochs))
	}
	if err := l.folder.syncNames(l.dir.fs, l.dir.path, j.names); err != nil {
		return errors.Join(l.wrapErr("sync directory", err), derivedErr)
	}
	j.batchesDurable = true
	return derivedErr
}

// finishFlush records what the job has made durable. After an error it restores the dirty flags instead. The
// caller holds mu.
func (l *Log) finishFlush(now int64, j *flushJob, err error) {
	if err != nil {
		l.folder.markUnsynced(j.names)
		if j.epochs != nil {
			l.epochs.setDirty(true)
		}
		_ = l.failOnSyncError(err)
		l.queueForCheckpoint()
		return
	}
	for _, s := range j.segs {
		s.syncedBytes = max(s.syncedBytes, s.size)
	}
	l.flushes.finish(now, j.end)
}

// Close flushes and closes the log, and leaves it in a state that the next startup can trust. The time index
// ends with the largest timestamp, all index entries are in the files, and there is a producer snapshot at
// the end offset.
func (l *Log) Close() error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.life.isClosed() {
		return nil
	}
	err := l.sealAndFlush()
	l.markClosed()
	return err
}

func (l *Log) sealAndFlush() error {
	if !l.life.isLoaded() || !l.folder.isOnDisk() || l.active() == nil {
		return nil
	}
	if err := l.prepareForChange(); err != nil {
		return err
	}
	// These steps can fail on a full disk. The flush must then still make the acknowledged batches durable.
	sealErr := errors.Join(l.removePartialWriteDurably(), l.active().seal(), l.snapshotProducers(l.EndOffset()))
	// If tiering has ended, a start would take the remote offsets' epochs for a sign of missing segments.
	// But if the log may still be tiered, they can be the only record of its start. See assumedLogStart.
	if !l.spec.topicConfigUnknown {
		l.dropDeletedEpochs()
	}
	j, err := l.planFlush(true)
	if err == nil {
		err = l.runFlush(&j)
	}
	l.finishFlush(l.flushes.lastFlushMs(), &j, err)
	if err := errors.Join(l.wrapErr("close", sealErr), err); err != nil {
		return err
	}
	return l.wrapErr("close", l.removeJournalMarker())
}

// removePartialWriteDurably keeps the next load from finding the bytes of a failed write. A flush would not
// sync the truncation, because the segment's size has not changed.
func (l *Log) removePartialWriteDurably() error {
	if !l.end.needsTruncation() {
		return nil
	}
	if err := l.end.removePartialWrite(l.active()); err != nil {
		return err
	}
	return l.failOnSyncError(l.active().syncBatches())
}

// markClosed makes the log refuse all changes, and closes its files. The caller holds mu.
func (l *Log) markClosed() {
	l.life.close()
	l.closeSegmentFiles()
}

// Delete closes the log and renames its folder, so that a log of the same name can be created at once.
// Dir.PurgeDeleted removes the folder after file.delete.delay.ms. If the rename fails for lack of space or
// descriptors, Dir.PurgeDeleted also retries the deletion.
func (l *Log) Delete() error {
	err := l.renameAndClose(logdir.SuffixDirDelete)
	if vfs.IsTransient(err) {
		l.dir.removalsMu.Lock()
		defer l.dir.removalsMu.Unlock()
		l.dir.failedDeletes = append(l.dir.failedDeletes, l)
	}
	return err
}

// renameAndClose takes the log out of its directory. The steps are:
//
//  1. Rename the folder to a unique name that ends in suffix. If that fails, the log stays open.
//  2. Sync the log directory. A power loss before this may bring the whole log back under its old name.
//  3. Schedule the removal of a -delete folder. After a crash, the next startup does that.
//  4. Close the log, and drop its checkpoint entries in memory. They leave the disk with the next checkpoint,
//     or before a log of the same name is created.
func (l *Log) renameAndClose(suffix string) error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.life.isClosed() {
		return fmt.Errorf("%s: %w", l, ErrClosed)
	}
	if removed, _ := isMissing(l.dir.fs, l.Path()); l.folder.isOnDisk() && !removed {
		to := filepath.Join(l.dir.path, logdir.UniqueFolderName(l.spec.Topic, l.spec.Partition, suffix))
		// The rename can fail on a full disk, because the longer name may need another block of the directory.
		err := l.RetryIfDiskFull(func() error { return l.renameFolder(to) })
		if err == nil {
			err = l.wrapErr("sync directory", l.dir.fs.SyncDir(l.dir.path))
		}
		if err != nil {
			return err
		}
		if suffix == logdir.SuffixDirDelete {
			l.dir.scheduleRemoval(l.Path(), l.cfg.Load().FileDeleteDelayMs)
		}
	}
	for _, s := range l.segments() {
		s.removed.Store(true)
	}
	l.markClosed()
	l.dir.unregister(l)
	return nil
}
