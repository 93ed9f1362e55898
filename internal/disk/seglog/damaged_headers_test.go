package seglog

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// Batch i has the offsets from 3i on. Only batch 0 is flushed before a kill, so the epoch file lacks the
// rest.
func TestSpliceCorrectsTheEpochs(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		epochs        []batch.Epoch
		rollAt        int
		early, late   []int       // the batches that are damaged before and after the restart
		damagedInCopy batch.Epoch // what the copy of batch 1 has in place of its epoch
	}{
		"begins in the hole": {epochs: []batch.Epoch{1, 2, 2, 2}, early: []int{1}},
		"only in the hole":   {epochs: []batch.Epoch{1, 2, 3, 3}, early: []int{1}},
		"across segments":    {epochs: []batch.Epoch{1, 2, 2, 2}, rollAt: 2, early: []int{1, 2}},
		"the hole grows":     {epochs: []batch.Epoch{1, 2, 2, 2}, early: []int{1}, late: []int{2}},
		"unknown in a copy":  {epochs: []batch.Epoch{1, 1, 1}, early: []int{1}, damagedInCopy: 65537},
		"next in a copy":     {epochs: []batch.Epoch{1, 1, 1, 2}, early: []int{1}, damagedInCopy: 2},
	} {
		m := vfs.NewMem()
		l := openLog(t, openDir(t, m))
		nth := func(i int) []byte { return oneBatch(t, batch.Offset(3*i), 3, 1000, c.epochs[i]) }
		for i := range c.epochs {
			if i > 0 && i == c.rollAt {
				noErrors(t, l.Roll(1))
			}
			if mustAppend(t, l, nth(i)); i == 0 {
				noErrors(t, l.Flush())
			}
		}
		leading := EpochEntry{Epoch: 9, Start: l.EndOffset()}
		want := append(slices.Clone(l.epochs.entries()), leading)
		m = m.AfterKill()
		damage := func(batches []int) {
			for _, i := range batches {
				first := 0
				if i >= c.rollAt {
					first = c.rollAt
				}
				editFile(t, m, segmentFile(batch.Offset(3*first)), func(b []byte) []byte {
					at := b[(i-first)*len(nth(0)):]
					clear(at[:8])
					clear(at[12:16])
					at[70]++
					return b
				})
			}
		}
		damage(c.early)
		l = openLog(t, openDir(t, m))
		_, err := l.Epochs()
		noErrors(t, err)
		l.epochs.assign(leading.Epoch, leading.Start)
		damage(c.late)
		c.epochs[1] = max(c.epochs[1], c.damagedInCopy)
		for _, hole := range scrubAll(t, l) {
			var entries []byte
			for o := hole.First; o < hole.Next; o += 3 {
				entries = append(entries, nth(int(o/3))...)
			}
			_, err := l.Splice(hole, entries)
			noErrors(t, err)
		}
		if got := l.epochs.entries(); !slices.Equal(got, want) {
			t.Errorf("%s: the epochs are %v, want %v", name, got, want)
		}
	}
}

func TestVisitHeadersContinuesAfterUnknownDamage(t *testing.T) {
	t.Parallel()
	size := len(oneBatch(t, 0, 3, 1000, 0)) // of each of the first three batches
	for name, edit := range map[string]func([]byte) []byte{
		"zeros":        func(b []byte) []byte { clear(b[2*size : 3*size]); return b },
		"length":       func(b []byte) []byte { b[2*size+11] ^= 8; return b },
		"magic":        func(b []byte) []byte { b[2*size+16] = 7; return b },
		"offset delta": func(b []byte) []byte { b[size+24] = 1; clear(b[2*size:][:20]); return b },
		"first batch":  func(b []byte) []byte { clear(b[:size]); return b },
		"zero tail":    func(b []byte) []byte { return append(b, make([]byte, 4096)...) },
	} {
		m := vfs.NewMem()
		l := openLog(t, openDir(t, m))
		appendBatches(t, l, 5)
		noErrors(t, l.Roll(1))
		appendBatches(t, l, 1)
		noErrors(t, l.dir.Close(1))
		editFile(t, m, segmentFile(0), edit)
		l = openLog(t, openDir(t, m))
		var bases []batch.Offset
		noErrors(t, l.VisitHeaders(0, func(v batch.View) error {
			bases = append(bases, v.BaseOffset())
			return nil
		}))
		if len(bases) < 5 || !slices.Equal(bases[len(bases)-3:], []batch.Offset{9, 12, 15}) {
			t.Errorf("%s: visited the batches at %v; want at least 5, which end with 9, 12 and 15",
				name, bases)
		}
	}
}

// The raised length ends within the next batch, at the start of a later one, or at the segment's end. The
// batches that it skips must be visited, or be in a known hole.
func TestVisitHeadersNoticesARaisedLength(t *testing.T) {
	t.Parallel()
	size := len(oneBatch(t, 0, 3, 1000, 0))
	for _, closed := range []bool{false, true} {
		for raise := 1; raise <= 2*size; raise++ {
			m := vfs.NewMem()
			l := openLog(t, openDir(t, m))
			for range 3 {
				appendBatches(t, l, 1)
			}
			if closed {
				noErrors(t, l.Roll(1))
				appendBatches(t, l, 1)
			}
			noErrors(t, l.dir.Close(1))
			editFile(t, m, segmentFile(0), func(b []byte) []byte {
				binary.BigEndian.PutUint32(b[8:], uint32(size-batch.LogOverhead+raise))
				return b
			})
			l = openLog(t, openDir(t, m))
			visited := map[batch.Offset]bool{}
			noErrors(t, l.VisitHeaders(0, func(v batch.View) error {
				visited[v.BaseOffset()] = true
				return nil
			}))
			for _, base := range []batch.Offset{3, 6} {
				if hole := l.holes.next(base); !visited[base] && (hole == nil || hole.First > base) {
					t.Errorf("closed %v, length +%d: the batch at offset %d was skipped", closed, raise, base)
				}
			}
			noErrors(t, l.dir.Close(1))
		}
	}
}

func TestVisitHeadersPassesASmallDamagedMessageBeforeAGap(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	l := openLog(t, openDir(t, m))
	appendBatches(t, l, 2)
	noErrors(t, l.Roll(1))
	appendBatches(t, l, 1)
	noErrors(t, l.dir.Close(1))
	editFile(t, m, segmentFile(0), func([]byte) (b []byte) {
		for _, offset := range []batch.Offset{0, 2} {
			b = batch.AppendMessage(b, &batch.Message{Offset: offset, Magic: 1, Timestamp: 20, Value: []byte("v")})
		}
		b[len(b)-1] ^= 1
		return b
	})
	var bases []batch.Offset
	noErrors(t, openLog(t, openDir(t, m)).VisitHeaders(0, func(v batch.View) error {
		bases = append(bases, v.BaseOffset())
		return nil
	}))
	if !slices.Equal(bases, []batch.Offset{6}) {
		t.Errorf("visited the batches at %v; want [6]", bases)
	}
}

func TestVisitHeadersContinuesAfterAnOldMessageWithARaisedOffset(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	l := openLog(t, openDir(t, m))
	var size int
	for offset := range batch.Offset(3) {
		message := batch.AppendMessage(nil, &batch.Message{Offset: offset, Magic: 1, Value: make([]byte, 50)})
		size = len(message)
		mustAppend(t, l, message)
	}
	appendBatches(t, l, 2)
	editFile(t, m, segmentFile(0), func(b []byte) []byte { b[size+7] ^= 0x40; return b })
	var bases []batch.Offset
	noErrors(t, l.VisitHeaders(0, func(v batch.View) error {
		bases = append(bases, v.BaseOffset())
		return nil
	}))
	if !slices.Contains(bases, 3) || !slices.Contains(bases, 6) {
		t.Errorf("visited the batches at %v; want 3 and 6 among them", bases)
	}
}

// VisitHeaders sees the same batches as Visit.
func TestVisitHeaders(t *testing.T) {
	t.Parallel()
	l := openLog(t, openDir(t, vfs.NewMem()))
	appendBatches(t, l, 60)
	for _, from := range []batch.Offset{0, 50, 179, 180} {
		var whole, headers []batch.Offset
		collect := func(to *[]batch.Offset) func(batch.View) error {
			return func(v batch.View) error {
				*to = append(*to, v.BaseOffset(), v.LastOffset(), batch.Offset(v.MaxTimestamp()))
				return nil
			}
		}
		if err := l.Visit(from, collect(&whole)); err != nil {
			t.Fatal(err)
		}
		if err := l.VisitHeaders(from, collect(&headers)); err != nil || !slices.Equal(whole, headers) {
			t.Fatalf("VisitHeaders(%d) = %v; want nil, and the same batches as Visit", from, err)
		}
	}
}
