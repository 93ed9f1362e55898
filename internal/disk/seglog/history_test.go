package seglog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

func noErrors(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func editFile(t *testing.T, fsys vfs.FS, name string, edit func([]byte) []byte) {
	t.Helper()
	b, err := vfs.ReadFile(fsys, name)
	noErrors(t, err, vfs.WriteNew(fsys, name, edit(b), true))
}

func segmentFile(base batch.Offset) string { return "/data/t-0/" + segmentName(base) + suffixLog }

// mixedFormats holds offsets 0 to 7: a batch, two short messages of format 0, a wrapper of three, a batch.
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
	m, all := vfs.NewMem(), slices.Concat(mixedFormats(t)...)
	mustAppend(t, openLog(t, openDir(t, m)), all)
	m = m.Crash(1)
	l := openLog(t, openDir(t, m))
	if at, _, err := l.OffsetForTime(21, nil); at.Offset != 4 {
		t.Errorf("time 21 is at offset %d, %v", at.Offset, err)
	}
	var replayed, headers string
	for at := batch.Offset(0); at < 8; {
		s, err := l.Read(at, 8, 0, true)
		noErrors(t, err, s.Headers(func(v batch.View, _ int) bool {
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
	other, err := OpenDir(m, "/other", quiet)
	noErrors(t, err)
	move, err := other.Move(l, nil)
	noErrors(t, err)
	if n, err := move.Copy(1, 1<<20); n != len(all) {
		t.Errorf("a move copied %d of %d bytes, %v", n, len(all), err)
	}
}

func TestDamagedLegacyMessageCostsOnlyItself(t *testing.T) {
	m := vfs.NewMem()
	mustAppend(t, openLog(t, openDir(t, m)), slices.Concat(mixedFormats(t)[1:4]...))
	m = m.Kill()
	editFile(t, m, segmentFile(0), func(b []byte) []byte { b[bytes.Index(b, []byte("first"))]++; return b })
	l := openLog(t, openDir(t, m))
	if holes := l.Holes(); l.EndOffset() != 6 || len(holes) != 1 || holes[0].Next != 2 {
		t.Errorf("end %d, holes %v", l.EndOffset(), holes)
	}
}

func TestPowerCutKeepsWhatItTakesOut(t *testing.T) {
	size := len(oneBatch(t, 0, 3, 1000, 0))
	for name, edit := range map[string]func([]byte) []byte{
		"lost page":         func(b []byte) []byte { clear(b[size : 2*size]); return b },
		"lost last batches": func(b []byte) []byte { return b[:size] },
	} {
		m := vfs.NewMem()
		fill(t, openLog(t, openDir(t, m)), 60)
		m = m.Crash(1)
		editFile(t, m, segmentFile(0), edit)
		stored := func() (total int64) {
			entries, _ := m.ReadDir("/data/t-0")
			for _, e := range entries {
				if info, _ := e.Info(); strings.Contains(e.Name(), suffixLog) {
					total += info.Size()
				}
			}
			return total
		}
		before := stored()
		if l := openLog(t, openDir(t, m)); l.EndOffset() != 3 || stored() != before {
			t.Errorf("%s: end %d, %d of %d bytes left", name, l.EndOffset(), stored(), before)
		}
	}
}

func TestNewLogLeavesAnExistingSegmentAlone(t *testing.T) {
	m := vfs.NewMem()
	l := openLog(t, openDir(t, m))
	noErrors(t, m.MkdirAll("/data/t-0", 0o755), vfs.WriteNew(m, segmentFile(0), []byte("copied in"), true))
	err := l.Materialize()
	if b, _ := vfs.ReadFile(m, segmentFile(0)); !errors.Is(err, fs.ErrExist) || string(b) != "copied in" {
		t.Errorf("%v; the segment holds %q", err, b)
	}
}

func TestAbortSurvivesALackOfDescriptors(t *testing.T) {
	m := vfs.NewMem()
	faults := vfs.NewFaults(m)
	d := openDir(t, faults)
	l := openLog(t, d)
	fill(t, l, 2)
	faults.Fail(vfs.OpOpen, "", 1, vfs.Fault{Err: syscall.EMFILE, Forever: true})
	if l.AppendAborted(AbortedTxn{First: 1, Last: 5}) == nil || l.Flush() == nil {
		t.Fatal("no error without descriptors")
	}
	during, _ := l.Aborted(0, 6)
	faults.Clear()
	fill(t, l, 1)
	noErrors(t, d.Close(1))
	if after, err := openLog(t, openDir(t, m)).Aborted(0, 6); len(during) != 1 || !slices.Equal(during, after) {
		t.Errorf("aborted %v, then %v, %v", during, after, err)
	}
}
