package seglog

import (
	"errors"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/disk/segscan"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// A read lists the aborts that overlap its batches and no others, also inside one long transaction.
func TestAbortedInListsOnlyWhatOverlapsTheSlice(t *testing.T) {
	t.Parallel()
	const batches, longFirst, longLast = 1000, 300, 2399
	l := openLog(t, openDir(t, vfs.NewMem()))
	c := DefaultConfig()
	c.SegmentBytes, c.IndexIntervalBytes = 50_000, 500
	l.SetConfig(c)
	var all []AbortedTxn
	for range batches {
		txn := AbortedTxn{ProducerID: 1, First: l.EndOffset(), Last: l.EndOffset() + 2, LastStable: l.EndOffset() + 3}
		if txn.Last == longLast {
			txn.ProducerID, txn.First = 2, longFirst+1
		} else if txn.First >= longFirst && txn.Last < longLast {
			txn.LastStable = longFirst + 1
		}
		appendBatches(t, l, 1)
		if all = append(all, txn); l.AppendAborted(txn) != nil {
			t.Fatalf("AppendAborted(%+v) failed; want success", txn)
		}
	}
	slices.SortFunc(all, func(a, b AbortedTxn) int { return int(a.First - b.First) })
	for from := batch.Offset(0); from < l.EndOffset(); from += 7 {
		for _, maxBytes := range []int{1, 1000, 20_000} {
			s, err := l.Read(from, l.EndOffset(), maxBytes, true)
			if err != nil {
				t.Fatal(err)
			}
			var end batch.Offset
			_, _ = segscan.Walk(s.file, s.pos, s.seg.size.Load(), func(b *segscan.Header) bool {
				end = b.Last + 1
				return b.Pos+b.Size < s.pos+int64(s.length)
			})
			want := slices.DeleteFunc(slices.Clone(all), func(t AbortedTxn) bool { return t.Last < from || t.First >= end })
			if got, err := l.AbortedInSlice(&s, from, l.EndOffset()); err != nil || !slices.Equal(got, want) {
				t.Fatalf("%d bytes from %d to %d: %v, %v; want %v", maxBytes, from, end, err, got, want)
			}
			s.Release()
		}
	}
}

// A slice stays readable when retention deletes its segment, but the segment's aborts are gone.
func TestAbortedInFailsAfterRetentionDeletesTheSegment(t *testing.T) {
	t.Parallel()
	l := openLog(t, openDir(t, vfs.NewMem()))
	appendBatches(t, l, 60)
	if err := l.AppendAborted(AbortedTxn{ProducerID: 1, First: 0, Last: 5, LastStable: 6}); err != nil {
		t.Fatal(err)
	}
	s, err := l.Read(0, l.EndOffset(), 1<<20, true)
	defer s.Release()
	if n, errDelete := l.DeleteBefore(l.EndOffset()); n == 0 || errors.Join(err, errDelete) != nil {
		t.Fatalf("DeleteBefore() = %d, %v, after the error %v; want a deletion and no errors",
			n, errDelete, err)
	}
	if got, err := l.AbortedInSlice(&s, 0, l.EndOffset()); !errors.Is(err, ErrOffsetOutOfRange) {
		t.Errorf("AbortedInSlice() of %d deleted bytes = %v, %v; want ErrOffsetOutOfRange", s.Len(), got, err)
	}
}

func TestASliceKnowsThatItsSegmentWasRemoved(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(*Log) error{
		"retention": func(l *Log) error { _, err := l.DeleteBefore(l.EndOffset()); return err },
		"deletion":  (*Log).Delete,
	} {
		l := openLog(t, openDir(t, vfs.NewMem()))
		appendBatches(t, l, 60)
		s, err := l.Read(0, l.EndOffset(), 1<<20, true)
		if before := s.Removed(); errors.Join(err, remove(l)) != nil || before || !s.Removed() {
			t.Errorf("%s: Removed() = %v before and %v after (error %v); want false, then true",
				name, before, s.Removed(), err)
		}
		s.Release()
	}
}

// An earlier replay crossed a hole, and missed that producer 2's transaction was open at the first abort.
func TestAReplayLowersTheLastStableOffsetOfAnAbort(t *testing.T) {
	t.Parallel()
	l := openLog(t, openDir(t, vfs.NewMem()))
	appendBatches(t, l, 4)
	first := AbortedTxn{ProducerID: 1, First: 3, Last: 6, LastStable: 0}
	second := AbortedTxn{ProducerID: 2, First: 0, Last: 9, LastStable: 10}
	for _, txn := range []AbortedTxn{{ProducerID: 1, First: 3, Last: 6, LastStable: 7}, second, first} {
		if err := l.AppendAborted(txn); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := l.Aborted(0, 3); err != nil || !slices.Equal(got, []AbortedTxn{second}) {
		t.Errorf("aborted %v, error %v; want %v", got, err, second)
	}
}
