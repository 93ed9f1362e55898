package seglog

import (
	"bytes"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// openWithDamagedLength opens the log of sealedWithLateBatch, with a zero length in the batch at offset 300.
func openWithDamagedLength(t *testing.T, emptyTimeIndex bool) *Log {
	disk, spec := sealedWithLateBatch(t)
	damaged := oneBatch(t, 300, 3, 1000, 0)
	editFile(t, disk, segmentFile(0), func(b []byte) []byte { clear(b[bytes.Index(b, damaged):][8:12]); return b })
	if emptyTimeIndex {
		editFile(t, disk, strings.TrimSuffix(segmentFile(0), logdir.SuffixLog)+".timeindex", func([]byte) []byte { return nil })
	}
	return openLoadedSpec(t, disk, spec)
}

func TestUnreadTimesAreNotSkippedByLookup(t *testing.T) {
	t.Parallel()
	for _, emptyTimeIndex := range []bool{false, true} {
		l := openWithDamagedLength(t, emptyTimeIndex)
		if got, _, err := l.OffsetForTime(lateTime, new(batch.Decompressor)); err == nil && got.Offset != lateOffset {
			t.Errorf("empty time index %v: the lookup gives offset %d, want %d", emptyTimeIndex, got.Offset, lateOffset)
		}
	}
}

func TestUnreadTimesEndWithRepair(t *testing.T) {
	t.Parallel()
	l := openWithDamagedLength(t, true)
	s, err := l.Read(300, l.EndOffset(), 1000, true)
	noErrors(t, err)
	s.Release()
	if holes := scrubAll(t, l); len(holes) > 0 {
		t.Fatalf("the repair left holes: %v", holes)
	}
	if _, err := l.ApplyRetention(lateTime+200_000, l.EndOffset()); l.LocalStart() <= lateOffset {
		t.Errorf("retention kept a repaired, expired segment: start %d, error %v", l.LocalStart(), err)
	}
}
