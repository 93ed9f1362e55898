package seglog

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// batchPosition returns the position of the batch with a base offset in a segment's bytes.
func batchPosition(b []byte, base uint64) (pos int) {
	for binary.BigEndian.Uint64(b[pos:]) != base {
		pos += batch.LogOverhead + int(binary.BigEndian.Uint32(b[pos+8:]))
	}
	return pos
}

func TestTimeSearchWithLengthEndingNearSegmentEnd(t *testing.T) {
	t.Parallel()
	for _, rest := range []int{1, 25, 26} {
		disk, spec := sealedWithLateBatch(t)
		editFile(t, disk, segmentFile(0), func(b []byte) []byte {
			pos := batchPosition(b, 6000)
			binary.BigEndian.PutUint32(b[pos+8:], uint32(len(b)-rest-pos-batch.LogOverhead))
			return b
		})
		got, _, err := openLoadedSpec(t, disk, spec).OffsetForTime(lateTime, new(batch.Decompressor))
		if err == nil && got.Offset != lateOffset {
			t.Errorf("length ends %d bytes early: offset %d, want %d", rest, got.Offset, lateOffset)
		}
	}
}

func TestTimeSearchInDamagedSegmentDuringTruncation(t *testing.T) {
	t.Parallel()
	disk, spec := sealedWithLateBatch(t)
	l := openLoadedSpec(t, disk, spec)
	noErrors(t, l.TruncateTo(lateOffset))
	for range 20 {
		mustAppend(t, l, oneBatch(t, l.EndOffset(), 3, lateTime, 0))
	}
	noErrors(t, l.Roll(1_000_000))
	noErrors(t, l.dir.Close(1))
	editFile(t, disk, segmentFile(0), func(b []byte) []byte { clear(b[batchPosition(b, 6000):][8:12]); return b })
	hooked := &largeReadFS{FS: disk}
	l = openLoadedSpec(t, hooked, spec)
	hooked.before = func() { noErrors(t, l.TruncateTo(lateOffset+30)) }
	if got, ok, err := l.OffsetForTime(lateTime, new(batch.Decompressor)); err == nil && got.Offset != lateOffset {
		t.Errorf("offset %d, found %v; want %d (log end %d)", got.Offset, ok, lateOffset, l.EndOffset())
	}
	wantOffsetForTime(t, l, lateTime, lateOffset)
}

func TestTimeSearchBesideLongerStrayTail(t *testing.T) {
	t.Parallel()
	for _, stray := range []int{25, 26, 60, 61, 4096} {
		disk, spec := sealedWithLateBatch(t)
		editFile(t, disk, segmentFile(0), func(b []byte) []byte { return append(b, make([]byte, stray)...) })
		editFile(t, disk, strings.TrimSuffix(segmentFile(0), logdir.SuffixLog)+logdir.SuffixTimeIndex, func([]byte) []byte { return nil })
		l := openLoadedSpec(t, disk, spec)
		for range 2 {
			if got, _, err := l.OffsetForTime(lateTime+5, new(batch.Decompressor)); err != nil || got.Offset != lateOffset+3 {
				t.Errorf("%d stray bytes: OffsetForTime() = offset %d, %v; want %v",
					stray, got.Offset, err, lateOffset+3)
			}
		}
	}
}
