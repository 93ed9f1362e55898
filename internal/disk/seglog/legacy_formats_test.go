package seglog

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// mixedFormats returns entries for offsets 0 to 7: a batch, two short messages of format 0, a compressed
// message of format 1 with three offsets, and a batch.
func mixedFormats(t *testing.T) [][]byte {
	var set []byte
	for i := range int64(3) {
		set = batch.AppendMessage(set, &batch.Message{Offset: batch.Offset(i), Magic: 1, Timestamp: 20 + i})
	}
	packed, err := batch.Compress(nil, batch.Gzip, batch.DefaultLevel, set)
	noErrors(t, err)
	return [][]byte{
		oneBatch(t, 0, 1, 10, 0),
		batch.AppendMessage(nil, &batch.Message{Offset: 1, Value: []byte("first")}),
		batch.AppendMessage(nil, &batch.Message{Offset: 2, Value: []byte("second")}),
		batch.AppendMessage(nil, &batch.Message{Offset: 5, Magic: 1, Codec: batch.Gzip, Timestamp: 22, Value: packed}),
		oneBatch(t, 6, 2, 30, 0),
	}
}

func TestLegacyEntriesOnEveryPath(t *testing.T) {
	t.Parallel()
	m, all := vfs.NewMem(), slices.Concat(mixedFormats(t)...)
	mustAppend(t, openLog(t, openDir(t, m)), all)
	m = m.AfterPowerLoss(1)
	l := openLog(t, openDir(t, m))
	if at, _, err := l.OffsetForTime(21, nil); at.Offset != 4 {
		t.Errorf("OffsetForTime(21) = offset %d, %v; want 4", at.Offset, err)
	}
	var replayed, headers string
	for at := batch.Offset(0); at < 8; {
		s, err := l.Read(at, 8, 0, true)
		noErrors(t, err, s.VisitHeaders(func(v batch.View, _ int) bool {
			headers += fmt.Sprint(v.BaseOffset(), "+", v.Count(), " ")
			return true
		}))
		b, err := s.AppendBatches(nil)
		s.Release()
		v := batch.View(b)
		noErrors(t, err, batch.Verify(v))
		replayed, at = replayed+fmt.Sprint(v.BaseOffset(), "+", v.Count(), " "), v.LastOffset()+1
	}
	if want := "0+1 1+1 2+1 3+3 6+2 "; replayed != want || headers != want {
		t.Errorf("replayed %s, headers %s, want %s", replayed, headers, want)
	}
	other, err := OpenDir(m, "/other", quietOptions)
	noErrors(t, err)
	move, err := other.StartMove(l)
	noErrors(t, err)
	if n, err := move.Copy(1, 1<<20); n != len(all) {
		t.Errorf("Copy() = %d of %d bytes, %v; want all", n, len(all), err)
	}
}

func TestDamagedLegacyMessageCostsOnlyItself(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	mustAppend(t, openLog(t, openDir(t, m)), slices.Concat(mixedFormats(t)[1:4]...))
	m = m.AfterKill()
	editFile(t, m, segmentFile(0), func(b []byte) []byte { b[bytes.Index(b, []byte("first"))]++; return b })
	l := openLog(t, openDir(t, m))
	if holes := l.Holes(); l.EndOffset() != 6 || len(holes) != 1 || holes[0].Next != 2 {
		t.Errorf("the end is %d, with the holes %v; want 6, and one hole up to offset 2",
			l.EndOffset(), holes)
	}
}
