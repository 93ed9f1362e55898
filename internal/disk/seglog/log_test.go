package seglog

import (
	"bytes"
	"errors"
	"io/fs"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

func TestAppendReadReopen(t *testing.T) {
	t.Parallel()
	fsys := vfs.NewMem()
	d := openDir(t, fsys)
	l := openLog(t, d)
	if ents, _ := fsys.ReadDir("/data"); len(ents) != 2 { // .lock and .kalda_boot
		t.Fatalf("a new log made files: %v", ents)
	}
	appendBatches(t, l, 60)
	want := readAll(t, l)
	if l.SegmentCount() < 3 {
		t.Fatalf("SegmentCount() = %d; want at least 3", l.SegmentCount())
	}
	closed := func(d *Dir) error { return d.Close(7) }
	for round, end := range []func(*Dir) error{closed, (*Dir).Abandon, closed} {
		if err := end(d); err != nil {
			t.Fatal(err)
		}
		d = openDir(t, fsys)
		if clean, _ := d.CleanShutdown(); clean != (round != 1) {
			t.Fatalf("round %d: CleanShutdown() = %v; want false only in round 1", round, clean)
		}
		l = openLog(t, d)
		if l.EndOffset() != 180 || l.LocalStart() != 0 {
			t.Fatalf("round %d: the log has the offsets %d to %d; want 0 to 180",
				round, l.LocalStart(), l.EndOffset())
		}
		if got := readAll(t, l); !bytes.Equal(got, want) {
			t.Fatalf("round %d: %d bytes, want %d", round, len(got), len(want))
		}
		if e, o, err := l.EndOffsetForEpoch(2); e != 2 || o != 90 || err != nil {
			t.Fatalf("EndOffsetForEpoch(2) = %d, %d, %v; want 2, 90", e, o, err)
		}
	}
	mustAppend(t, l, oneBatch(t, 180, 1, 5000, 9))
	if err := l.Append(0, oneBatch(t, 180, 1, 5000, 9)); !errors.Is(err, ErrOutOfOrder) {
		t.Fatal(err)
	}
}

func TestReadEveryOffsetAndBound(t *testing.T) {
	t.Parallel()
	l := openLog(t, openDir(t, vfs.NewMem()))
	appendBatches(t, l, 30)
	for from := batch.Offset(0); from <= 90; from++ {
		for bound := batch.Offset(0); bound <= 90; bound++ {
			s, err := l.Read(from, bound, 1<<20, true)
			if err != nil {
				t.Fatal(err)
			}
			b, _ := s.AppendTo(nil)
			s.Release()
			if (len(b) > 0) != (from < bound && from/3 < bound/3) && bound%3 == 0 {
				t.Fatalf("Read(%d, %d) = %d bytes; want bytes exactly if a whole batch is in that range",
					from, bound, len(b))
			}
			for rest := b; len(rest) > 0; {
				var v batch.View
				if v, rest, err = batch.Next(rest); err != nil {
					t.Fatal(err)
				}
				if v.LastOffset() < from || v.LastOffset() >= bound {
					t.Fatalf("Read(%d, %d) returned the batch %d..%d; want one that ends in that range",
						from, bound, v.BaseOffset(), v.LastOffset())
				}
			}
		}
	}
	if _, err := l.Read(91, 91, 1, true); !errors.Is(err, ErrOffsetOutOfRange) {
		t.Fatal(err)
	}
}

func TestNewLogLeavesAnExistingSegmentAlone(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	l := openLog(t, openDir(t, m))
	noErrors(t, m.MkdirAll("/data/t-0", 0o755), vfs.WriteInPlace(m, segmentFile(0), []byte("copied in"), true))
	err := l.CreateOnDisk()
	if b, _ := vfs.ReadFile(m, segmentFile(0)); !errors.Is(err, fs.ErrExist) || string(b) != "copied in" {
		t.Errorf("the error is %v, and the segment holds %q; want ErrExist, and the segment unchanged",
			err, b)
	}
}
