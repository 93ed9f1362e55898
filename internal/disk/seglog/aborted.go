package seglog

import (
	"cmp"
	"slices"
	"sort"

	"github.com/kalda/kalda/internal/disk/segscan"
	"github.com/kalda/kalda/internal/format/batch"
)

// txnBlockSize is the number of entries in one block of a transaction index. For each full block,
// txnIndex.blockMinFirst holds the lowest first offset of the block's transactions, so that a search can skip
// the block.
const txnBlockSize = 128

// Aborted returns the aborted transactions that overlap the offsets [from, to), sorted by their first offset.
func (l *Log) Aborted(from, to batch.Offset) ([]AbortedTxn, error) {
	if err := l.ensureLoaded(); err != nil {
		return nil, err
	}
	var out []AbortedTxn
	segs, complete := l.segments(), false
	for i := max(floorSegment(segs, from), 0); i < len(segs) && !complete; i++ {
		all, blockMinFirst, err := segs[i].txn.loadWithSummary(segs[i])
		if err != nil {
			return nil, err
		}
		out, complete = appendOverlapping(out, all, blockMinFirst, from, to)
	}
	SortAborted(out)
	return out, nil
}

// appendOverlapping appends to out those entries of all, one transaction index, that overlap the offsets
// [from, to). complete is set if an entry's last stable offset is at or after the end of that range, so that
// no later entry can overlap. One long transaction holds the last stable offset back until it ends, so the
// search also skips the blocks whose transactions all begin after the range.
func appendOverlapping(out, all []AbortedTxn, blockMinFirst []batch.Offset, from, to batch.Offset) (
	_ []AbortedTxn, complete bool,
) {
	for i := sort.Search(len(all), func(i int) bool { return all[i].Last >= from }); i < len(all); i++ {
		if block := i / txnBlockSize; block < len(blockMinFirst) && blockMinFirst[block] >= to {
			i = (block+1)*txnBlockSize - 1
		}
		if all[i].First < to {
			out = append(out, all[i])
		}
		if all[i].LastStable >= to {
			return out, true
		}
	}
	return out, false
}

// loadWithSummary is like load, and also brings blockMinFirst up to date and returns it.
func (x *txnIndex) loadWithSummary(s *segment) ([]AbortedTxn, []batch.Offset, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	all, err := x.loadWithPending(s)
	for at := len(x.blockMinFirst) * txnBlockSize; at+txnBlockSize <= len(x.entries); at += txnBlockSize {
		first := slices.MinFunc(x.entries[at:at+txnBlockSize], func(a, b AbortedTxn) int {
			return cmp.Compare(a.First, b.First)
		})
		x.blockMinFirst = append(x.blockMinFirst, first.First)
	}
	return all, x.blockMinFirst, err
}

// AbortedInSlice is like Aborted, for the batches of the slice s, which Read returned for the arguments from
// and bound. It returns ErrOffsetOutOfRange if the log start has since moved past from, and ErrChanged if the
// slice's segment has been replaced, for example by compaction. In both cases the slice is still readable,
// but the index entries of its aborted transactions may be gone.
func (l *Log) AbortedInSlice(s *Slice, from, bound batch.Offset) ([]AbortedTxn, error) {
	aborted, err := l.abortedInSlice(s, from, bound)
	// The log start is raised before a segment is deleted, so a check of the log start after the indexes were
	// read detects every deletion that overlapped the read.
	if from < l.LocalStart() {
		return nil, ErrOffsetOutOfRange
	}
	if s.length > 0 && !s.seg.isCurrent() {
		return nil, ErrChanged
	}
	return aborted, err
}

func (l *Log) abortedInSlice(s *Slice, from, bound batch.Offset) ([]AbortedTxn, error) {
	segs := l.segments()
	hasAborts := func(seg *segment) bool { return !seg.txn.isEmpty() }
	if s.length == 0 || !slices.ContainsFunc(segs[max(floorSegment(segs, from), 0):], hasAborts) {
		return nil, nil
	}
	end, err := s.EndOffset()
	if err != nil {
		return nil, l.wrapErr("read", err)
	}
	if end > from {
		bound = min(bound, end)
	}
	return l.Aborted(from, bound)
}

// EndOffset returns the offset after the last batch that begins in the slice, or NoOffset if a damaged header
// keeps the walk from reaching that batch.
func (s *Slice) EndOffset() (batch.Offset, error) {
	limit := s.pos + int64(s.length)
	end := NoOffset
	start := s.indexedBatchBefore(limit)
	pos, err := segscan.Walk(s.file, start, s.seg.size.Load(), func(b *segscan.Header) bool {
		if b.Pos < limit {
			end = max(end, b.Last+1)
		}
		return b.Pos < limit
	})
	if pos < limit {
		return NoOffset, err
	}
	return end, err
}
