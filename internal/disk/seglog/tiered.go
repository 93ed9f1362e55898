package seglog

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
	"github.com/kalda/kalda/internal/format/logindex"
)

// A tiered log (KIP-405) begins before its first segment: the earlier offsets are in remote storage. It keeps
// their leader epochs, and the producer snapshot at its first segment. As in Apache Kafka, the checkpoint of
// start offsets holds the log start, which may be in remote storage. This package returns that offset from
// LeaderStart, and the local start from LocalStart.

// Tiered reports whether the log's topic uses tiered storage.
func (l *Log) Tiered() bool { return l.cfg.Load().Tiered }

// LogStart returns the first offset in either tier. It equals LocalStart unless the log is tiered.
func (l *Log) LogStart() batch.Offset {
	if l.Tiered() {
		return l.LeaderStart()
	}
	return l.LocalStart()
}

// dropDeletedEpochs removes the leader epochs before the log start. The caller holds mu.
func (l *Log) dropDeletedEpochs() {
	if l.spec.topicConfigUnknown { // The log may be tiered.
		l.epochs.truncateStart(l.LeaderStart())
	} else {
		l.epochs.truncateStart(l.LogStart())
	}
}

// needsStartEntry reports whether the checkpoint of start offsets must list the log, given its LeaderStart
// and the base of its first segment.
func (l *Log) needsStartEntry(start, firstBase batch.Offset) bool {
	return start > firstBase || l.start.pinnedOffset() != nil || l.Tiered() || l.start.deletedMayReturn()
}

func (l *Log) epochStartUnsaved() bool {
	return l.epochs.hasStartMoved() && !l.needsStartEntry(l.LeaderStart(), l.FirstSegmentBase())
}

// SaveEpochStart writes the epoch file if its start has moved past deleted segments, which a startup would
// otherwise take for lost. assumedLogStart also relies on that file if the checkpoint does not list the log.
// After a lack of space or descriptors, the write is left to the next checkpoint.
func (l *Log) SaveEpochStart() error {
	expiredLocally := l.epochs.hasStartMoved() && l.LeaderStart() < l.LogStart()
	if !l.epochStartUnsaved() && !expiredLocally {
		return nil
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	var file *epochFile
	l.mu.Lock()
	unsaved := l.epochs.takeStartMoved() && l.epochs.isDirty()
	if unsaved && l.folder.isOnDisk() && l.prepareForChange() == nil {
		file = l.epochs.takeFile()
	}
	l.mu.Unlock()
	if file == nil {
		return nil
	}
	err := l.epochs.write(l.dir.fs, &l.folder, file)
	if err == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.epochs.setDirty(true)
	l.queueForCheckpoint()
	if vfs.IsTransient(err) {
		return nil
	}
	return l.wrapErr("write leader epochs", err)
}

// PrependEpochs adds earlier leader epochs before the log's first epoch. It returns ErrChanged unless the
// log's first epoch entry still equals the argument first.
func (l *Log) PrependEpochs(earlier []EpochEntry, first EpochEntry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.prepareForChange(); err != nil {
		return err
	}
	known := l.epochs.entries()
	if len(known) == 0 || known[0] != first {
		return ErrChanged
	}
	l.epochs.set(slices.CompactFunc(slices.Concat(earlier, known), func(a, b EpochEntry) bool {
		return a.Epoch == b.Epoch
	}))
	l.dropDeletedEpochs()
	return nil
}

// RemotePrefix is what a log must know about the offsets before its first segment.
type RemotePrefix struct {
	LogStart  batch.Offset
	Epochs    []EpochEntry
	Producers []byte // the producer snapshot at the first segment's base offset
}

// remotePrefix describes the offsets before base, the log's local start. It returns nil if there are none.
func (l *Log) remotePrefix(base batch.Offset) (*RemotePrefix, error) {
	prefix := &RemotePrefix{LogStart: l.LogStart(), Epochs: l.epochs.entries()}
	if prefix.LogStart >= base {
		return nil, nil //nolint:nilnil // nil means that the log has no remote offsets.
	}
	at, snapshot, err := l.LatestProducerSnapshot(base)
	switch {
	case l.LocalStart() > base:
		return nil, ErrChanged
	case at != base: // The snapshot at base is lost, so an empty producer state is used.
		snapshot = batch.AppendProducers(nil, nil)
	}
	prefix.Producers = snapshot
	return prefix, err
}

// BytesFrom returns the total size of the batches from offset o on.
func (l *Log) BytesFrom(o batch.Offset) (int64, error) {
	if err := l.ensureLoaded(); err != nil {
		return 0, err
	}
	segs := l.segments()
	var n int64
	for _, s := range segs[max(floorSegment(segs, o), 0):] {
		n += max(s.size.Load(), 0)
		if s.base < o {
			pos, err := s.positionOf(o)
			// An unreadable segment is not counted. Too low a size only delays retention.
			if errors.Is(err, ErrCorrupt) || errors.Is(err, fs.ErrNotExist) {
				pos, err = s.size.Load(), nil
			}
			n -= pos
			if err != nil {
				return 0, l.wrapErr("read", err)
			}
		}
	}
	return n, nil
}

// DecodeEpochs reads the content of a leader epoch checkpoint.
func DecodeEpochs(b []byte) ([]EpochEntry, error) { return logdir.DecodeEpochs(b) }

// DecodeAborted reads the content of a transaction index.
func DecodeAborted(b []byte) ([]AbortedTxn, error) { return decodeTxnEntries(b) }

// EncodeAborted returns the content of a transaction index.
func EncodeAborted(list []AbortedTxn) (b []byte) {
	for _, t := range list {
		b = logindex.AppendTxn(b, t)
	}
	return b
}

// SortAborted orders transactions by their first offsets, as readers need them.
func SortAborted(list []AbortedTxn) {
	slices.SortFunc(list, func(a, b AbortedTxn) int { return cmp.Compare(a.First, b.First) })
}
