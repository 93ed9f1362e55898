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

// producerSnapshots lists a log's snapshot files, and those of them that must still be synced.
//
// Invariant: offsets ascends, and an offset stays listed until its file is gone. Whatever invalidates a
// snapshot can therefore find its file.
//
// Log.mu guards offsets and unsynced.
type producerSnapshots struct {
	offsets  []batch.Offset // the snapshots on disk
	unsynced []batch.Offset // those that Log.syncSnapshots is to sync, in the order in which they were marked
	syncMu   sync.Mutex     // held by Log.syncSnapshots; taken before Log.mu
}

// snapshotName returns the name of the file with the producer snapshot at offset o.
func snapshotName(o batch.Offset) string { return logdir.SegmentName(o) + logdir.SuffixSnapshot }

func (x *producerSnapshots) has(o batch.Offset) bool { return slices.Contains(x.offsets, o) }

// all returns a copy of the offsets.
func (x *producerSnapshots) all() []batch.Offset { return slices.Clone(x.offsets) }

// before returns a copy of the offsets before o.
func (x *producerSnapshots) before(o batch.Offset) []batch.Offset {
	n, _ := slices.BinarySearch(x.offsets, o)
	return slices.Clone(x.offsets[:n])
}

// add lists a snapshot whose file exists.
func (x *producerSnapshots) add(o batch.Offset) {
	i, _ := slices.BinarySearch(x.offsets, o)
	x.offsets = slices.Insert(x.offsets, i, o)
}

// forget unlists a snapshot whose file is gone.
func (x *producerSnapshots) forget(o batch.Offset) {
	x.offsets = slices.DeleteFunc(x.offsets, func(listed batch.Offset) bool { return listed == o })
}

// removeIf calls remove for each snapshot that drop selects, and unlists it. It stops at the first error.
func (x *producerSnapshots) removeIf(drop func(batch.Offset) bool, remove func(batch.Offset) error) error {
	kept := x.offsets[:0]
	var err error
	for _, o := range x.offsets {
		if err == nil && drop(o) {
			if err = remove(o); err == nil {
				continue
			}
		}
		kept = append(kept, o)
	}
	x.offsets = kept
	return err
}

func (x *producerSnapshots) unsyncedCount() int { return len(x.unsynced) }

// takeUnsynced returns the snapshot that has waited longest for its sync. If that fails, the caller gives it
// back with markUnsynced.
func (x *producerSnapshots) takeUnsynced() batch.Offset {
	o := x.unsynced[0]
	x.unsynced = x.unsynced[1:]
	return o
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
	for n := l.snapshots.unsyncedCount(); n > 0 && l.life.failure() == nil; n-- {
		o := l.snapshots.takeUnsynced()
		l.mu.Unlock()
		err := l.folder.syncFile(l.dir.fs, snapshotName(o))
		l.mu.Lock()
		if err != nil {
			l.snapshots.markUnsynced(o)
			return l.failOnSyncError(l.wrapErr("sync producer snapshot", err))
		}
	}
	return l.life.failure()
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
	if l.snapshots.has(o) {
		return nil
	}
	if err := l.segments().writeTxnIndexes(); err != nil {
		return err
	}
	if err := l.segments().syncLateAborts(); err != nil {
		return l.failOnSyncError(err)
	}
	l.folder.markUnsynced(namesOfFiles)
	name := l.filePath(snapshotName(o))
	if err := vfs.WriteInPlace(l.dir.fs, name, b, false); err != nil {
		_ = l.dir.fs.Remove(name) // It is not listed, so nothing else would remove it.
		return err
	}
	l.snapshots.add(o)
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
		err := l.dir.fs.Remove(l.filePath(snapshotName(old)))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return l.wrapErr("remove producer snapshot", err)
		}
		l.mu.Lock()
		l.snapshots.forget(old)
		l.folder.markUnsynced(namesOfFiles)
		l.queueForCheckpoint()
		l.mu.Unlock()
	}
	return nil
}

// snapshotsSupersededBy returns nothing if the snapshot at offset o is gone, as after a truncation.
func (l *Log) snapshotsSupersededBy(o batch.Offset) (superseded []batch.Offset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.life.isOpen() || !l.snapshots.has(o) {
		return nil
	}
	segs := l.segments()
	for _, x := range l.snapshots.before(o) {
		i := floorSegment(segs, x)
		beginsSegment := i >= 0 && segs[i].base == x
		mayBeginDeleted := i < 0 && l.start.deletedMayReturn()
		if !beginsSegment && !mayBeginDeleted {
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
	for _, o := range slices.Backward(l.snapshots.all()) {
		if o > upTo || o < l.FirstSegmentBase() {
			continue
		}
		name := l.filePath(snapshotName(o))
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
	return l.snapshots.has(o)
}

func (l *Log) snapshotOffsets() []batch.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.snapshots.all()
}

// dropSnapshots removes the producer snapshots for whose offsets the function drop returns true. It stops at
// the first error, and does not sync the folder. The caller holds mu.
func (l *Log) dropSnapshots(drop func(batch.Offset) bool) error {
	return l.snapshots.removeIf(drop, func(o batch.Offset) error {
		err := l.dir.fs.Remove(l.filePath(snapshotName(o)))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		l.folder.markUnsynced(namesOfFiles)
		l.queueForCheckpoint()
		return nil
	})
}
