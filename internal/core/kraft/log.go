package kraft

import (
	"math"
	"slices"
)

// Log describes the log on disk as far as the core needs to compare it with other logs. It holds no records.
type Log struct {
	Start, End Offset
	Epochs     []EpochStart // The epochs that have records at or after Start, in ascending order.
	Snapshots  []SnapshotID // In ascending order, without the bootstrap snapshot 0-0.
}

// LastEpoch returns the epoch of the last record. For an empty log it is that of the latest snapshot, or 0.
func (l *Log) LastEpoch() Epoch { return l.epochBefore(math.MaxInt64) }

// epochBefore returns what LastEpoch would if the log ended at the offset end.
func (l *Log) epochBefore(end Offset) Epoch {
	for _, e := range slices.Backward(l.Epochs) {
		if e.Start < end {
			return e.Epoch
		}
	}
	if s, ok := l.latestSnapshot(); ok {
		return s.Epoch
	}
	return 0
}

func (l *Log) epochEnd() EpochEnd { return EpochEnd{l.LastEpoch(), l.End} }

func (l *Log) latestSnapshot() (SnapshotID, bool) {
	if n := len(l.Snapshots); n > 0 {
		return l.Snapshots[n-1], true
	}
	return SnapshotID{}, false
}

func (l *Log) earliestSnapshot() (SnapshotID, bool) {
	if len(l.Snapshots) > 0 {
		return l.Snapshots[0], true
	}
	return SnapshotID{}, false
}

// endOfEpoch returns the largest known epoch that is at most e, and its end offset. If e precedes every known
// epoch, it returns e and the start offset of the first known epoch, which is where the snapshot before the
// log ends.
func (l *Log) endOfEpoch(e Epoch) EpochEnd {
	i, _ := slices.BinarySearchFunc(l.Epochs, e+1, func(s EpochStart, e Epoch) int {
		return int(s.Epoch) - int(e)
	})
	switch {
	case i == len(l.Epochs):
		return EpochEnd{l.LastEpoch(), l.End}
	case i == 0:
		return EpochEnd{e, l.Epochs[0].Start}
	}
	return EpochEnd{l.Epochs[i-1].Epoch, l.Epochs[i].Start}
}

// InEpoch reports whether the log has a record of epoch e at the offset o.
func (l *Log) InEpoch(o Offset, e Epoch) bool {
	end := l.endOfEpoch(e)
	return end.Epoch == e && o < end.End && o >= l.endOfEpoch(e-1).End
}

func (l *Log) append(b *Batch) {
	if n := len(l.Epochs); n == 0 || l.Epochs[n-1].Epoch < b.Epoch {
		l.Epochs = append(l.Epochs, EpochStart{b.Epoch, b.Base})
	}
	l.End = b.Last + 1
}

func (l *Log) truncate(to Offset) {
	l.End = min(l.End, to)
	l.Epochs = slices.DeleteFunc(l.Epochs, func(e EpochStart) bool { return e.Start >= to })
}

// resetToSnapshot empties the log, and makes it start at the end of a snapshot.
func (l *Log) resetToSnapshot(id SnapshotID) {
	l.Start, l.End, l.Epochs = id.Offset, id.Offset, nil
	l.Snapshots = []SnapshotID{id}
}

func (l *Log) addSnapshot(id SnapshotID) {
	if s, ok := l.latestSnapshot(); !ok || s.Offset < id.Offset {
		l.Snapshots = append(l.Snapshots, id)
	}
}

// trim forgets the epochs and snapshots below start.
func (l *Log) trim(start Offset) {
	l.Start = max(l.Start, start)
	for len(l.Epochs) > 1 && l.Epochs[1].Start <= start {
		l.Epochs = l.Epochs[1:]
	}
	if len(l.Epochs) > 0 {
		l.Epochs[0].Start = max(l.Epochs[0].Start, start)
	}
	l.Snapshots = slices.DeleteFunc(l.Snapshots, func(s SnapshotID) bool { return s.Offset < start })
}

// validateFetchPosition compares a follower's fetch offset and last epoch with this log. It returns the
// diverging epoch if the follower must truncate, the snapshot if it must fetch one, and otherwise two nils.
func (l *Log) validateFetchPosition(offset Offset, lastEpoch Epoch) (*EpochEnd, *SnapshotID) {
	latest, hasSnapshot := l.latestSnapshot()
	if offset == 0 && hasSnapshot {
		return nil, &latest
	}
	if l.Start == 0 && offset == 0 {
		return nil, nil
	}
	if first, ok := l.earliestSnapshot(); ok {
		if offset < l.Start || offset == l.Start && lastEpoch != first.Epoch || lastEpoch < first.Epoch {
			return nil, &latest
		}
	}
	end := l.endOfEpoch(lastEpoch)
	if end.Epoch != lastEpoch || end.End < offset {
		return &end, nil
	}
	return nil, nil
}

// truncationOffset returns the offset at which this log must be truncated, given the leader's diverging
// epoch.
func (l *Log) truncationOffset(end EpochEnd) Offset {
	if end.Epoch == 0 {
		return min(l.End, end.End)
	}
	own := l.endOfEpoch(end.Epoch)
	if own.Epoch == end.Epoch {
		return min(own.End, end.End)
	}
	return own.End
}
