package seglog

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// parallelFlushes is how many logs are flushed at once. Concurrent syncs share the file system's journal
// commits.
const parallelFlushes = 8

// Checkpoint does the directory's periodic work. The owner calls it every few seconds. The steps are:
//
//  1. Flush the open logs, except those that logsToPostpone and flushForCheckpoint leave for a later call. A
//     failed flush of one log does not keep the others from being flushed.
//  2. Close the files that were not used since the previous call, and update the files that list each log's
//     holes (see damage_hints.go).
//  3. Write the checkpoint files that have changed. Recovery points only name batches that are already
//     synced.
//  4. Record the boot id, and remove the deleted files whose delay has passed.
func (d *Dir) Checkpoint(now int64) error {
	d.commits.checkpoints.Add(1)
	d.mu.Lock()
	logs := slices.AppendSeq(make([]*Log, 0, len(d.logs)), maps.Values(d.logs))
	d.mu.Unlock()
	var errs []error
	if d.needsFlush.Swap(false) {
		postponed := logsToPostpone(logs, now)
		if len(postponed) > 0 {
			d.needsFlush.Store(true)
		}
		errs = append(errs, forEachInParallel(logs, func(l *Log) error {
			if postponed[l] {
				return nil
			}
			return l.flushForCheckpoint(now)
		}))
	}
	for _, l := range logs {
		l.closeIdleFiles()
		if l.holes.Load() != nil {
			l.saveDamageHints()
		}
	}
	errs = append(errs, d.writeCheckpoints(d.canPostponeRecoveryPoints(now)), d.saveBootID(),
		d.PurgeDeleted(now))
	if err := errors.Join(errs...); err != nil {
		d.needsFlush.Store(true)
		return err
	}
	return nil
}

// closeIdleFiles closes the files that were not used since the previous call. Those of a segment with
// unsynced batches stay open, because the kernel may forget a failed write to a file that is closed.
func (l *Log) closeIdleFiles() {
	segs := l.segments()
	if synced := l.RecoveryPoint(); synced < l.EndOffset() {
		segs = segs[:max(floorSegment(segs, synced), 0)]
	}
	for _, s := range segs {
		s.closeIdleFiles()
	}
}

// A log with more than busyLogBytes of unsynced batches is flushed only every busyLogFlushMs. The kernel
// writes back pages that are 30 s old, so after busyLogFlushMs it has written most of those batches, in
// larger pieces and without blocking appends.
const (
	busyLogBytes   = 64 << 20
	busyLogFlushMs = 45_000
)

// A sync costs about the same for one small batch as for many. So if more than flushesPerCheckpoint logs have
// unsynced batches, they take turns. A checkpoint flushes that many, or one in flushTurns if that is more,
// which spreads the flushes over busyLogFlushMs at a checkpoint every 5 s.
const (
	flushesPerCheckpoint = 500
	flushTurns           = 9
)

// logsToPostpone returns the logs whose turn has not come. Among those with unsynced batches, the logs that
// were flushed longest ago have their turn first, and none is postponed beyond busyLogFlushMs after its last
// flush.
//
// A failover changes the epochs of every log that this broker takes over, and each epoch file costs two
// syncs. Such logs take turns among themselves while they have nothing else to sync. They need no deadline,
// because a flush writes the epoch file before it moves the recovery point.
func logsToPostpone(logs []*Log, now int64) map[*Log]bool {
	if len(logs) <= flushesPerCheckpoint {
		return nil
	}
	type unsyncedLog struct {
		log   *Log
		ageMs int64
	}
	var unsynced []unsyncedLog
	postponed, epochFiles := map[*Log]bool{}, 0
	for _, l := range logs {
		if !l.loaded.Load() {
			continue
		}
		l.mu.Lock()
		switch synced := l.RecoveryPoint() >= l.EndOffset(); {
		case synced && l.onlyEpochsDirty():
			if epochFiles++; epochFiles > flushesPerCheckpoint {
				postponed[l] = true
			}
		case !synced && l.unflushedBytes() <= busyLogBytes: // flushForCheckpoint decides on the others.
			unsynced = append(unsynced, unsyncedLog{l, now - l.lastFlushMs})
		}
		l.mu.Unlock()
	}
	if len(unsynced) <= flushesPerCheckpoint {
		return postponed
	}
	slices.SortFunc(unsynced, func(a, b unsyncedLog) int { return cmp.Compare(b.ageMs, a.ageMs) })
	for _, u := range unsynced[max(flushesPerCheckpoint, len(unsynced)/flushTurns):] {
		if u.ageMs >= 0 && u.ageMs < busyLogFlushMs { // A negative age means that the clock was set back.
			postponed[u.log] = true
		}
	}
	return postponed
}

// flushForCheckpoint is the flush that Checkpoint runs every few seconds. It postpones the flush of a log
// with more than busyLogBytes of unsynced batches. Other logs are flushed, because recovery after a power
// loss has to read everything that was not flushed.
func (l *Log) flushForCheckpoint(now int64) error {
	l.mu.Lock()
	since := now - l.lastFlushMs
	postpone := since >= 0 && since < busyLogFlushMs && l.unflushedBytes() > busyLogBytes
	l.mu.Unlock()
	if postpone {
		l.dir.needsFlush.Store(true) // The next checkpoint must visit the log again.
		return nil
	}
	err := l.flush(now, false)
	if errors.Is(err, ErrClosed) { // The log was deleted after the checkpoint began.
		return nil
	}
	return err
}

// unflushedBytes returns how many bytes of batches are not known to be durable. The caller holds mu.
func (l *Log) unflushedBytes() (n int64) {
	segs := l.segments()
	for _, seg := range slices.Backward(segs) {
		n += max(seg.size.Load()-seg.syncedBytes, 0)
	}
	return n
}

// recoveryPointIntervalMs is how often recovery points are written if they have only advanced. Each write
// costs two commits of the file system's journal, which delay appends. Postponing the write only means that
// recovery after a power loss verifies the batches of this interval too.
const recoveryPointIntervalMs = 30_000

// canPostponeRecoveryPoints reports whether the recovery points were written less than
// recoveryPointIntervalMs ago. If not, it starts a new interval.
func (d *Dir) canPostponeRecoveryPoints(now int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if since := now - d.pointsSavedMs; d.pointsSavedMs > 0 && since >= 0 && since < recoveryPointIntervalMs {
		return true
	}
	d.pointsSavedMs = now
	return false
}

// CheckpointNewLogs writes the checkpoints if a log on disk has no entry in the checkpoint of recovery points
// yet. It syncs no batches. A log without an entry would be verified in full after a kill, whereas only the
// tail of a log with an entry is verified. See boot.go.
func (d *Dir) CheckpointNewLogs() error {
	d.mu.Lock()
	allListed := true
	for tp, l := range d.logs {
		if _, ok := d.recoveryPoints[tp]; !ok && len(l.segments()) > 0 {
			allListed = false
			break
		}
	}
	d.mu.Unlock()
	if allListed {
		return nil
	}
	return errors.Join(d.saveCheckpoints(), d.saveBootID())
}

// forEachInParallel calls fn for all items, parallelFlushes at a time.
func forEachInParallel[T any](items []T, fn func(T) error) error {
	var wg sync.WaitGroup
	errs := make([]error, len(items))
	var next atomic.Int64
	for range min(parallelFlushes, len(items)) {
		wg.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(items)); i = next.Add(1) - 1 {
				errs[i] = fn(items[i])
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// PurgeDeleted removes the deleted files and folders whose delay has passed, and retries the deletions of
// logs that failed for lack of space or descriptors.
func (d *Dir) PurgeDeleted(now int64) error {
	_, err := d.removeDueFiles(now)
	d.mu.Lock()
	failedDeletes := d.failedDeletes
	d.failedDeletes = nil
	d.mu.Unlock()
	for _, l := range failedDeletes {
		if retryErr := l.Delete(); !errors.Is(retryErr, ErrClosed) {
			err = errors.Join(err, retryErr)
		}
	}
	return err
}

// removeDueFiles removes the deleted files and folders whose delay has passed, and reports whether there were
// any.
func (d *Dir) removeDueFiles(now int64) (found bool, err error) {
	d.mu.Lock()
	var due []pendingRemoval
	d.pendingRemovals = slices.DeleteFunc(d.pendingRemovals, func(t pendingRemoval) bool {
		if t.dueMs > now {
			return false
		}
		due = append(due, t)
		return true
	})
	d.mu.Unlock()
	for _, t := range due {
		removeErr := d.fs.RemoveAll(t.path)
		if errors.Is(removeErr, fs.ErrExist) { // The folder is not empty, because a file was created meanwhile.
			removeErr = d.fs.RemoveAll(t.path)
		}
		if removeErr != nil {
			err = errors.Join(err, removeErr)
			d.scheduleRemoval(t.path, 0)
		}
	}
	return len(due) > 0, err
}

// PurgeDeletedNow removes deleted files and folders without waiting for file.delete.delay.ms, and reports
// whether that freed anything. It is used when the disk is full. It takes no lock of a log, because its
// caller may hold one.
func (d *Dir) PurgeDeletedNow() bool {
	found, err := d.removeDueFiles(math.MaxInt64)
	return found && err == nil // A failed removal is retried by the next checkpoint, which reports the error.
}

// saveCheckpoints durably writes the recovery points, the start offsets and the cleaned offsets. Logs that
// are not open keep their entries.
func (d *Dir) saveCheckpoints() error { return d.writeCheckpoints(false) }

// writeCheckpoints implements saveCheckpoints. If postponeRecoveryPoints is set, it skips the file of
// recovery points, provided that no entry must be added, lowered or removed.
func (d *Dir) writeCheckpoints(postponeRecoveryPoints bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.appendFailed.Swap(false) {
		// An append has failed, so all files are rewritten to test whether the directory is still writable.
		d.lastWritten, postponeRecoveryPoints = [3]string{}, false
	}
	// The entries of removed logs must be erased now, because a startup concludes that data was lost if it finds
	// an entry whose folder is missing.
	postponeRecoveryPoints = postponeRecoveryPoints && len(d.staleEntries) == 0
	var starts, cleaned []PartitionOffset
	changedStarts := map[*Log]batch.Offset{}
	points := make([]PartitionOffset, 0, len(d.logs))
	keepEntries := func(tp TopicPartition) {
		if o, ok := d.recoveryPoints[tp]; ok {
			points = append(points, PartitionOffset{tp, o})
		}
		if o, ok := d.startOffsets[tp]; ok {
			starts = append(starts, PartitionOffset{tp, o})
		}
		if o, ok := d.cleanedOffsets[tp]; ok {
			cleaned = append(cleaned, PartitionOffset{tp, o})
		}
	}
	for tp := range d.unopened {
		keepEntries(tp)
	}
	for tp := range d.unopenedFutures {
		keepEntries(tp)
	}
	for tp, l := range d.logs {
		segs := l.segments()
		if len(segs) == 0 { // The log is new, or its segments are being replaced.
			keepEntries(tp)
			continue
		}
		points = append(points, PartitionOffset{tp, l.RecoveryPoint()})
		if onDisk, ok := d.recoveryPoints[tp]; !ok || onDisk > l.RecoveryPoint() {
			postponeRecoveryPoints = false
		}
		start := l.LeaderStart()
		if l.needsStartEntry(start, segs[0].base) {
			starts = append(starts, PartitionOffset{tp, start})
		}
		if int64(start) != l.durableStart.Load() {
			changedStarts[l] = start
		}
		if o := l.CleanedOffset(); o >= 0 {
			cleaned = append(cleaned, PartitionOffset{tp, o})
		}
	}
	var err error
	if !postponeRecoveryPoints {
		err = d.saveAndRemember(0, fileRecoveryPoints, points, d.recoveryPoints)
	}
	err = errors.Join(err, d.saveStartOffsets(starts, changedStarts), d.saveCleanedOffsets(cleaned))
	if err == nil && !postponeRecoveryPoints {
		clear(d.staleEntries)
	}
	return err
}

// saveStartOffsets writes the start offsets, and then records them as durable in the logs of changedStarts,
// whose start offsets were not durable yet. The caller holds mu.
func (d *Dir) saveStartOffsets(starts []PartitionOffset, changedStarts map[*Log]batch.Offset) error {
	if err := d.saveCheckpoint(1, fileStartOffsets, starts); err != nil {
		return err
	}
	clear(d.startOffsets)
	for _, p := range starts {
		d.startOffsets[p.TopicPartition] = p.Offset
	}
	for l, start := range changedStarts {
		l.durableStart.Store(int64(start))
	}
	return nil
}

// saveCleanedOffsets writes the cleaned offsets, unless no log was ever compacted. The caller holds mu.
func (d *Dir) saveCleanedOffsets(cleaned []PartitionOffset) error {
	if len(cleaned) == 0 && d.lastWritten[2] == "" && len(d.cleanedOffsets) == 0 && len(d.staleEntries) == 0 {
		return nil
	}
	return d.saveAndRemember(2, fileCleanedOffsets, cleaned, d.cleanedOffsets)
}

// saveAndRemember calls saveCheckpoint, and copies the entries to onDisk if that succeeds.
func (d *Dir) saveAndRemember(
	fileIndex int, file string, all []PartitionOffset, onDisk map[TopicPartition]batch.Offset,
) error {
	err := d.saveCheckpoint(fileIndex, file, all)
	if err == nil {
		for _, p := range all {
			onDisk[p.TopicPartition] = p.Offset
		}
	}
	return err
}

// saveCheckpoint atomically and durably replaces one checkpoint file, unless it already has this content.
// fileIndex is the file's index in lastWritten: 0 for the recovery points, 1 for the start offsets, and 2 for
// the cleaned offsets. The caller holds mu.
func (d *Dir) saveCheckpoint(fileIndex int, name string, entries []PartitionOffset) error {
	sortOffsets(entries)
	b := encodeOffsets(entries)
	if string(b) == d.lastWritten[fileIndex] {
		return nil
	}
	write := func() error { return vfs.WriteFile(d.fs, filepath.Join(d.path, name), b) }
	// The reserve is used on a full disk, because DeleteRecords and retention can free space only after these
	// files are written.
	if err := d.opts.Reserve.Use(write); err != nil {
		d.lastWritten[fileIndex] = "?" // The file may hold the old or the new content, so the next call writes it.
		return fmt.Errorf("write %s: %w", name, err)
	}
	d.lastWritten[fileIndex] = string(b)
	return nil
}

// lowerCheckpoints writes the checkpoints if l's recovery point, start offset or cleaned offset is higher on
// disk than in memory.
func (d *Dir) lowerCheckpoints(l *Log) error {
	tp := l.topicPartition()
	d.mu.Lock()
	cleaned, compacted := d.cleanedOffsets[tp]
	ahead := d.recoveryPoints[tp] > l.RecoveryPoint() || d.startOffsets[tp] > l.LeaderStart() ||
		compacted && cleaned > l.CleanedOffset()
	d.mu.Unlock()
	if d.standalone || !ahead {
		return nil
	}
	return d.saveCheckpoints()
}

// raiseRecoveryPoint writes the checkpoints if l's recovery point on disk is before offset o.
func (d *Dir) raiseRecoveryPoint(l *Log, o batch.Offset) error {
	d.mu.Lock()
	behind := d.recoveryPoints[l.topicPartition()] < o
	d.mu.Unlock()
	if !behind {
		return nil
	}
	return d.saveCheckpoints()
}
