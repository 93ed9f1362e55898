package seglog

import (
	"errors"
	"io/fs"
	"slices"
	"sync"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// producerSnapshots is the state of a log's snapshot files. The log's mu guards offsets and unsynced.
type producerSnapshots struct {
	offsets  []batch.Offset // the snapshots on disk, in ascending order
	unsynced []batch.Offset // those that syncSnapshots is to sync
	syncMu   sync.Mutex     // held by syncSnapshots; taken before the log's mu
}

func (x *producerSnapshots) markUnsynced(o batch.Offset) {
	if !slices.Contains(x.unsynced, o) {
		x.unsynced = append(x.unsynced, o)
	}
}

// syncSnapshots makes the snapshots at the bases of new segments durable. It is not a part of a flush and
// does not hold flushMu, because producers and fetchers may be waiting for a flush.
func (l *Log) syncSnapshots() error {
	l.snapshots.syncMu.Lock()
	defer l.snapshots.syncMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	// After a failed sync, the kernel may report success without writing anything.
	for n := len(l.snapshots.unsynced); n > 0 && l.syncErr == nil; n-- {
		o := l.snapshots.unsynced[0]
		l.snapshots.unsynced = l.snapshots.unsynced[1:]
		l.mu.Unlock()
		err := l.syncFile(logdir.SegmentName(o) + logdir.SuffixSnapshot)
		l.mu.Lock()
		if err != nil {
			l.snapshots.markUnsynced(o)
			return l.failOnSyncError(l.wrapErr("sync producer snapshot", err))
		}
	}
	return l.syncErr
}

// snapshotProducers asks the owner for the producer state at offset o, the end of the log, and writes it as a
// snapshot. The caller holds mu.
func (l *Log) snapshotProducers(o batch.Offset) error {
	if l.isFuture.Load() { // It gets the snapshots of its source.
		return nil
	}
	if l.spec.Producers == nil { // The log has no producers, so its snapshot is empty.
		return l.writeSnapshot(o, batch.AppendProducers(nil, nil))
	}
	b := l.spec.Producers(o)
	if b == nil {
		return nil
	}
	return l.writeSnapshot(o, b)
}

// writeSnapshot writes a producer snapshot at offset o, unless one exists at that offset. A replay starts at
// the newest snapshot and finds no aborts before it, so the pending entries of the transaction indexes are
// written first. The snapshot is not synced here: one that a power loss has damaged fails its checksum, and
// an older one is used. The caller holds mu.
func (l *Log) writeSnapshot(o batch.Offset, b []byte) error {
	if slices.Contains(l.snapshots.offsets, o) {
		return nil
	}
	if err := l.writeTxnIndexes(); err != nil {
		return err
	}
	if err := l.syncLateAborts(); err != nil {
		return l.failOnSyncError(err)
	}
	l.folder.unsynced |= namesOfFiles
	name := l.filePath(logdir.SegmentName(o) + logdir.SuffixSnapshot)
	if err := vfs.WriteInPlace(l.dir.fs, name, b, false); err != nil {
		_ = l.dir.fs.Remove(name) // It is not listed, so nothing else would remove it.
		return err
	}
	l.snapshots.offsets = append(l.snapshots.offsets, o)
	slices.Sort(l.snapshots.offsets)
	return nil
}

// WriteProducerSnapshot writes the producer state at offset o as a snapshot, so that a restart replays only
// later batches.
func (l *Log) WriteProducerSnapshot(o batch.Offset, b []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.prepareForChange(); err != nil {
		return err
	}
	if l.active() == nil || o > l.EndOffset() {
		return nil
	}
	if segs := l.segments(); segs[max(floorSegment(segs, o), 0)].base == o {
		l.snapshots.markUnsynced(o)
	}
	return l.wrapErr("write producer snapshot", l.writeSnapshot(o, b))
}

// RemoveSupersededSnapshots removes the producer snapshots before the one at offset o, except those at the
// base offset of a segment. Appends continue meanwhile, because removing a file can wait for a busy disk.
//
// flushMu excludes the operations after which a removed offset could get a new snapshot. An offset stays
// listed until its file is gone, so that whatever invalidates the snapshot meanwhile still removes it.
func (l *Log) RemoveSupersededSnapshots(o batch.Offset) error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	return l.removeSnapshots(l.snapshotsSupersededBy(o))
}

// removeSnapshots is dropSnapshots for a caller that holds flushMu, and not mu.
func (l *Log) removeSnapshots(offsets []batch.Offset) error {
	for _, old := range offsets {
		err := l.dir.fs.Remove(l.filePath(logdir.SegmentName(old) + logdir.SuffixSnapshot))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return l.wrapErr("remove producer snapshot", err)
		}
		l.mu.Lock()
		l.snapshots.offsets = slices.DeleteFunc(l.snapshots.offsets, func(x batch.Offset) bool { return x == old })
		l.folder.unsynced |= namesOfFiles
		l.queueForCheckpoint()
		l.mu.Unlock()
	}
	return nil
}

// snapshotsSupersededBy returns nothing if the snapshot at offset o is gone, as after a truncation.
func (l *Log) snapshotsSupersededBy(o batch.Offset) (superseded []batch.Offset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || l.syncErr != nil || !slices.Contains(l.snapshots.offsets, o) {
		return nil
	}
	segs := l.segments()
	for _, x := range l.snapshots.offsets {
		i := floorSegment(segs, x)
		mayBeginSegment := i < 0 && l.deletionUnsynced.Load() || i >= 0 && segs[i].base == x
		if x < o && !mayBeginSegment {
			superseded = append(superseded, x)
		}
	}
	return superseded
}

// LatestProducerSnapshot returns the offset and the content of the newest readable producer snapshot at or
// before offset upTo. batch.DecodeProducers decodes the content. It returns NoOffset if there is none, and
// the owner must then replay the whole log from an empty state. A snapshot from before the first segment is
// ignored, because the batches that may have ended its transactions are gone.
func (l *Log) LatestProducerSnapshot(upTo batch.Offset) (batch.Offset, []byte, error) {
	if err := l.ensureLoaded(); err != nil {
		return NoOffset, nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, o := range slices.Backward(slices.Clone(l.snapshots.offsets)) {
		if o > upTo || o < l.FirstSegmentBase() {
			continue
		}
		name := l.filePath(logdir.SegmentName(o) + logdir.SuffixSnapshot)
		b, err := vfs.ReadFile(l.dir.fs, name)
		if err == nil {
			_, err = batch.DecodeProducers(b)
		}
		if err == nil {
			return o, b, nil
		}
		if !errors.Is(err, batch.ErrCorrupt) && !errors.Is(err, fs.ErrNotExist) {
			return NoOffset, nil, l.wrapErr("read producer snapshot", err)
		}
		l.dir.warn("producer snapshot is corrupt or missing: falling back to an older one", "file", name, "error", err)
		if err := l.dropSnapshots(func(x batch.Offset) bool { return x == o }); err != nil {
			return NoOffset, nil, l.wrapErr("remove producer snapshot", err)
		}
	}
	return NoOffset, nil, nil
}

// HasProducerSnapshot reports whether there is a producer snapshot at offset o.
func (l *Log) HasProducerSnapshot(o batch.Offset) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.snapshots.offsets, o)
}

func (l *Log) snapshotOffsets() []batch.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.snapshots.offsets)
}

// dropSnapshots removes the producer snapshots for whose offsets the function drop returns true. It stops at
// the first error, and does not sync the folder. The caller holds mu.
func (l *Log) dropSnapshots(drop func(batch.Offset) bool) error {
	kept := l.snapshots.offsets[:0]
	var firstErr error
	for _, o := range l.snapshots.offsets {
		if firstErr == nil && drop(o) {
			err := l.dir.fs.Remove(l.filePath(logdir.SegmentName(o) + logdir.SuffixSnapshot))
			if err == nil || errors.Is(err, fs.ErrNotExist) {
				l.folder.unsynced |= namesOfFiles
				l.queueForCheckpoint()
				continue
			}
			firstErr = err
		}
		kept = append(kept, o)
	}
	l.snapshots.offsets = kept
	return firstErr
}
