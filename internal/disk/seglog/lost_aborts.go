package seglog

import (
	"cmp"
	"slices"

	"github.com/kalda/kalda/internal/format/batch"
)

// IsAbortIndexed reports whether a transaction index has an entry for the marker at the given offset.
func (l *Log) IsAbortIndexed(marker batch.Offset) (bool, error) {
	segs := l.segments()
	i := floorSegment(segs, marker)
	if i < 0 {
		return false, ErrChanged
	}
	all, err := segs[i].txn.load(segs[i])
	return hasMarker(all, marker), l.wrapErr("read transaction index", err)
}

func hasMarker(all []AbortedTxn, marker batch.Offset) bool {
	_, found := slices.BinarySearchFunc(all, marker, func(t AbortedTxn, o batch.Offset) int {
		return cmp.Compare(t.Last, o)
	})
	return found
}

// RestoreAborts completes the transaction index of the segment that holds offset o. replay returns the
// transactions that the markers from offset base to end-1 abort. Entries that exist stay as they are. The
// caller prevents appends and truncations.
func (l *Log) RestoreAborts(o batch.Offset, replay func(base, end batch.Offset) ([]AbortedTxn, error)) error {
	segs, end := l.segments(), l.EndOffset()
	i := floorSegment(segs, o)
	if i < 0 {
		return ErrChanged
	}
	if i+1 < len(segs) {
		end = segs[i+1].base
	}
	s := segs[i]
	replayed, err := replay(s.base, end)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.prepareForChange(); err != nil {
		return err
	}
	if !s.isCurrent() {
		return ErrChanged
	}
	return l.wrapErr("write transaction index", s.txn.addMissing(s, replayed))
}

// addMissing durably adds those of the given entries whose markers the index does not name.
func (x *txnIndex) addMissing(s *segment, entries []AbortedTxn) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	known, err := x.loadLocked(s)
	missing := slices.DeleteFunc(entries, func(t AbortedTxn) bool { return hasMarker(known, t.Last) })
	if err != nil || len(missing) == 0 {
		return err
	}
	all := slices.Concat(known, missing)
	slices.SortFunc(all, func(a, b AbortedTxn) int { return cmp.Compare(a.Last, b.Last) })
	if err := x.rewrite(s, all); err != nil {
		return err
	}
	x.fileExists = true
	s.log.dir.warn("a transaction index lacked aborted transactions: restored them from the batches",
		"log", s.log.String(), "segment", s.base, "transactions", len(missing))
	return nil
}
