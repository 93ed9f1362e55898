package seglog

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// largeReadFS calls before once, ahead of the next large read of the first segment.
type largeReadFS struct {
	vfs.FS
	before func()
}

type largeReadFile struct {
	vfs.File
	owner *largeReadFS
}

func (d *largeReadFS) OpenFile(name string, flag int, mode fs.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, mode)
	if err != nil || name != segmentFile(0) {
		return f, err
	}
	return &largeReadFile{f, d}, nil
}

func (f *largeReadFile) ReadAt(b []byte, pos int64) (int, error) {
	if before := f.owner.before; before != nil && len(b) == 64<<10 {
		f.owner.before = nil
		before()
	}
	return f.File.ReadAt(b, pos)
}

func TestTimeSearchDuringTruncation(t *testing.T) {
	t.Parallel()
	disk, spec := sealedWithLateBatch(t)
	hooked := &largeReadFS{FS: disk}
	l := openLoadedSpec(t, hooked, spec)
	hooked.before = func() { noErrors(t, l.TruncateTo(6000)) }
	_, _, err := l.OffsetForTime(lateTime, new(batch.Decompressor))
	if hooked.before != nil || errors.Is(err, ErrCorrupt) {
		t.Errorf("the undamaged log was truncated: %v, and OffsetForTime() = %v; want true, and no ErrCorrupt",
			hooked.before == nil, err)
	}
}

func wantOffsetForTime(t *testing.T, l *Log, ts int64, want batch.Offset) {
	t.Helper()
	if got, _, err := l.OffsetForTime(ts, new(batch.Decompressor)); err != nil || got.Offset != want {
		t.Errorf("time %d: offset %d, error %v; want %d", ts, got.Offset, err, want)
	}
}

func TestTimeSearchRepairsFirstBatch(t *testing.T) {
	t.Parallel()
	disk, spec := sealedWithLateBatch(t)
	editFile(t, disk, segmentFile(0), func(b []byte) []byte { clear(b[8:12]); return b })
	wantOffsetForTime(t, openLoadedSpec(t, disk, spec), lateTime, lateOffset)
}

func TestTimeSearchBesideUnrepairableTail(t *testing.T) {
	t.Parallel()
	disk, spec := sealedWithLateBatch(t)
	editFile(t, disk, segmentFile(0), func(b []byte) []byte { return append(b, make([]byte, 10)...) })
	editFile(t, disk, strings.TrimSuffix(segmentFile(0), logdir.SuffixLog)+logdir.SuffixTimeIndex, func([]byte) []byte { return nil })
	l := openLoadedSpec(t, disk, spec)
	wantOffsetForTime(t, l, 1000, 0)
	wantOffsetForTime(t, l, lateTime+5, lateOffset+3)
}
