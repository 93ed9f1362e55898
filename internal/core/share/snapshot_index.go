package share

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/record"
)

// spots knows where in the log each share partition's newest snapshot is: what is before all of them isn't
// needed any more. Records get their offsets after they were drained, in the same order.
type spots struct {
	at             map[record.ShareKey]int64
	waiting        []spot
	given, settled uint64 // records ever drained, and told where
	end            int64  // after the last record
}

// spot is a record that was drained.
type spot struct {
	key            record.ShareKey
	snapshot, gone bool
}

func (s *spots) give(x spot) {
	s.waiting = append(s.waiting, x)
	s.given++
}

// takeBack forgets the records given after so many: they weren't appended.
func (s *spots) takeBack(given uint64) {
	s.given = max(given, s.settled)
	s.waiting = s.waiting[:min(int(s.given-s.settled), len(s.waiting))]
}

func (s *spots) placed(first int64, n int) {
	n = min(n, len(s.waiting))
	for i, x := range s.waiting[:n] {
		s.put(x, first+int64(i))
	}
	clear(s.waiting[:n])
	s.waiting = slices.Delete(s.waiting, 0, n)
	s.settled += uint64(n)
}

func (s *spots) put(x spot, at int64) {
	s.end = at + 1
	switch {
	case x.gone:
		delete(s.at, x.key)
	case x.snapshot:
		s.at[x.key] = at
	}
}

// needed is the offset of the first record that is.
func (s *spots) needed() int64 {
	first := s.end
	for _, at := range s.at {
		first = min(first, at)
	}
	return first
}

// keys are those of all share partitions, in one order: what follows from a seed must be the same each time.
func (s *States) keys() []record.ShareKey {
	keys := make([]record.ShareKey, 0, len(s.states))
	for k := range s.states {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b record.ShareKey) int {
		return cmp.Or(strings.Compare(a.Group, b.Group), slices.Compare(a.TopicID[:], b.TopicID[:]),
			cmp.Compare(a.Partition, b.Partition))
	})
	return keys
}

// Replay applies a record of the log.
func (s *States) Replay(at, _ int64, key, value []byte) error {
	k, err := record.DecodeShareKey(key)
	if err != nil {
		return fmt.Errorf("offset %d: %w", at, err)
	}
	s.spots.end = at + 1
	if !k.Known() {
		return nil // a newer node's
	}
	kind := k.Kind
	k.Kind = record.KindShareSnapshot
	if value == nil {
		if kind == record.KindShareSnapshot {
			delete(s.states, k)
			s.spots.put(spot{k, true, true}, at)
		}
		return nil
	}
	v, err := record.DecodeShareState(kind, value)
	if err != nil {
		return fmt.Errorf("offset %d, group %q: %w", at, k.Group, err)
	}
	x := s.states[k]
	switch {
	case kind == record.KindShareSnapshot:
		s.states[k] = &state{ShareState: v}
		s.spots.put(spot{k, true, false}, at)
	case x != nil && v.SnapshotEpoch == x.SnapshotEpoch:
		s.states[k] = x.with(&v)
	}
	return nil
}
