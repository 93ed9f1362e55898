package seglog

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// maxRecoveryPointIntervalMs is how often recovery points are written if they have only advanced. Each write
// costs two commits of the file system's journal, which delay appends. Postponing the write only means that
// recovery after a power loss verifies the batches of this interval too.
const maxRecoveryPointIntervalMs = 30_000

// canPostponeRecoveryPoints reports whether the recovery points were written less than an interval ago.
// If not, it starts a new interval.
func (d *Dir) canPostponeRecoveryPoints(now int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	interval := min(cmp.Or(d.opts.RecoveryPointIntervalMs, math.MaxInt64), maxRecoveryPointIntervalMs)
	if since := now - d.pointsSavedMs; d.pointsSavedMs > 0 && since >= 0 && since < interval {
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

// checkpointsOutdated reports whether writeCheckpoints has work that cannot be postponed, given all logs that
// may have changed. Unlike that function, it does not visit the other logs.
func (d *Dir) checkpointsOutdated(changed []*Log) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.appendFailed.Load() || len(d.staleEntries) > 0 ||
		slices.Contains(d.lastWritten[:], unknownContent) || slices.ContainsFunc(changed, d.entriesOutdated)
}

// entriesOutdated reports whether a log differs from its entries in the checkpoint files, by more than a
// higher recovery point. The caller holds mu.
func (d *Dir) entriesOutdated(l *Log) bool {
	tp, segs, start := l.topicPartition(), l.segments(), l.LeaderStart()
	if d.logs[tp] != l || len(segs) == 0 {
		return false
	}
	point, hasPoint := d.recoveryPoints[tp]
	savedStart, hasStart := d.startOffsets[tp]
	cleaned, hasCleaned := d.cleanedOffsets[tp]
	return !hasPoint || point > l.RecoveryPoint() ||
		hasStart != l.needsStartEntry(start, segs[0].base) || hasStart && savedStart != start ||
		int64(start) != l.durableStart.Load() ||
		l.CleanedOffset() >= 0 && (!hasCleaned || cleaned != l.CleanedOffset())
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

// unknownContent stands in Dir.lastWritten after a failed write, which may leave the old or the new content.
const unknownContent = "?"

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
		d.lastWritten[fileIndex] = unknownContent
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
