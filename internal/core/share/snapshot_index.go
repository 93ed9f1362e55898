package share

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/record"
)

// snapshotIndex tracks the log offset of each share partition's newest snapshot. The records before the
// oldest of those snapshots are no longer needed. The offset of a record is known only after the driver has
// appended the record, so entries wait in awaitingOffset, in the order of their records, until assignOffsets
// is called.
type snapshotIndex struct {
	offsets                   map[record.ShareKey]int64
	awaitingOffset            []indexEntry
	addedCount, appendedCount uint64 // entries ever added, and ever given an offset
	logEnd                    int64  // the offset after the last appended or replayed record
}

// indexEntry describes one record of __share_group_state.
type indexEntry struct {
	key                     record.ShareKey
	isSnapshot, isTombstone bool
}

func (s *snapshotIndex) addAwaitingOffset(entry indexEntry) {
	s.awaitingOffset = append(s.awaitingOffset, entry)
	s.addedCount++
}

// rollBackTo drops the entries that were added since addedCount was count. Their records were not appended.
func (s *snapshotIndex) rollBackTo(count uint64) {
	s.addedCount = max(count, s.appendedCount)
	s.awaitingOffset = s.awaitingOffset[:min(int(s.addedCount-s.appendedCount), len(s.awaitingOffset))]
}

// assignOffsets gives the oldest n entries of awaitingOffset consecutive offsets that begin with first.
func (s *snapshotIndex) assignOffsets(first int64, n int) {
	n = min(n, len(s.awaitingOffset))
	for i, entry := range s.awaitingOffset[:n] {
		s.apply(entry, first+int64(i))
	}
	clear(s.awaitingOffset[:n])
	s.awaitingOffset = slices.Delete(s.awaitingOffset, 0, n)
	s.appendedCount += uint64(n)
}

func (s *snapshotIndex) apply(entry indexEntry, offset int64) {
	s.logEnd = offset + 1
	switch {
	case entry.isTombstone:
		delete(s.offsets, entry.key)
	case entry.isSnapshot:
		s.offsets[entry.key] = offset
	}
}

// firstNeededOffset returns the offset of the oldest current snapshot, or the log end if there is none.
func (s *snapshotIndex) firstNeededOffset() int64 {
	first := s.logEnd
	for _, at := range s.offsets {
		first = min(first, at)
	}
	return first
}

// sortedKeys returns the keys of all share partitions in a fixed order, so that runs are deterministic.
func (s *Coordinator) sortedKeys() []record.ShareKey {
	return slices.SortedFunc(maps.Keys(s.states), func(a, b record.ShareKey) int {
		return cmp.Or(strings.Compare(a.Group, b.Group), slices.Compare(a.TopicID[:], b.TopicID[:]),
			cmp.Compare(a.Partition, b.Partition))
	})
}

// Replay applies a record read from the log. An update record is ignored unless it has the snapshot epoch of
// the share partition's current snapshot.
func (s *Coordinator) Replay(offset, _, _ int64, key, value []byte) error {
	k, err := record.DecodeShareKey(key)
	if err != nil {
		return fmt.Errorf("offset %d: %w", offset, err)
	}
	s.snapshots.logEnd = offset + 1
	if !k.Known() {
		return nil // A newer broker wrote this kind of record.
	}
	kind := k.Kind
	k.Kind = record.KindShareSnapshot // States are stored under the key of their snapshot record.
	if value == nil {
		if kind == record.KindShareSnapshot {
			delete(s.states, k)
			s.snapshots.apply(indexEntry{k, true, true}, offset)
		}
		return nil
	}
	v, err := record.DecodeShareState(kind, value)
	if err != nil {
		return fmt.Errorf("offset %d, group %q: %w", offset, k.Group, err)
	}
	current := s.states[k]
	switch {
	case kind == record.KindShareSnapshot:
		s.states[k] = &partitionState{ShareState: v}
		s.snapshots.apply(indexEntry{k, true, false}, offset)
	case current != nil && v.SnapshotEpoch == current.SnapshotEpoch:
		s.states[k] = current.withUpdate(&v)
	}
	return nil
}
