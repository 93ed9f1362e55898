package seglog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
	"github.com/kalda/kalda/internal/format/logindex"
)

// readCountingFS counts the bytes that are read.
type readCountingFS struct {
	vfs.FS
	bytesRead int
}

type readCountingFile struct {
	vfs.File
	c *readCountingFS
}

func (c *readCountingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	return readCountingFile{f, c}, err
}

func (f readCountingFile) ReadAt(b []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(b, at)
	f.c.bytesRead += n
	return n, err
}

// writeLargeLog writes n batches of 20 kB, with a new epoch every 90 batches and timestamps that mostly
// increase. It runs a checkpoint near the beginning.
func writeLargeLog(t *testing.T, m *vfs.Mem, n int) {
	t.Helper()
	writeLargeLogWith(t, m, n, func(d *Dir) error { return d.Checkpoint(1) })
}

// writeLargeLogWith is writeLargeLog with another function in place of the checkpoint.
func writeLargeLogWith(t *testing.T, m *vfs.Mem, n int, checkpoint func(*Dir) error) {
	t.Helper()
	d := openDir(t, m)
	c := testConfig()
	c.SegmentBytes, c.IndexBytes = 8<<20, 1<<20
	l, err := d.Open(Spec{Topic: "t", ID: testID, Config: c})
	if err != nil {
		t.Fatal(err)
	}
	value := make([]byte, 20_000)
	for i := range n {
		o := l.EndOffset()
		meta := batch.MetaWithoutProducer(o, batch.Epoch(i/90), 1000+int64(i/3*3-i%7))
		b, err := batch.Build(nil, meta, []batch.Record{{Value: value}})
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Append(1_000_000, b); err != nil {
			t.Fatal(err)
		}
		if i == 40 {
			if err := checkpoint(d); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// CheckpointNewLogs is enough for a log to be trusted after a kill, but not after a power loss.
func TestKillBeforeTheFirstCheckpoint(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	writeLargeLogWith(t, m, 400, (*Dir).CheckpointNewLogs)
	want := describeLog(t, m.AfterPowerLoss(1))
	if got := describeLog(t, m.AfterKill()); got != want {
		t.Error("the log after a kill differs from the log after a full scan")
	}
	for _, c := range []struct {
		m        *vfs.Mem
		min, max int
	}{{m.AfterKill(), 0, tailVerifyBytes + 1<<20}, {m.AfterPowerLoss(1), 7 << 20, 40 << 20}} {
		fsys := &readCountingFS{FS: c.m}
		openLog(t, openDir(t, fsys))
		if fsys.bytesRead < c.min || fsys.bytesRead > c.max {
			t.Errorf("the startup read %d bytes; want %d to %d", fsys.bytesRead, c.min, c.max)
		}
	}
}

// Apache's broker leaves zeros at the end of its index files when it is killed, and an entry may be damaged.
// Recovery notices both, although it checks only the ends of the files.
func TestKillWithCorruptIndexes(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	d := openDir(t, m)
	c := testConfig()
	c.SegmentBytes, c.IndexBytes, c.IndexIntervalBytes = 8<<20, 1<<20, 1
	l, err := d.Open(Spec{Topic: "t", ID: testID, Config: c})
	for i := range 2 * indexCheckBytes / logindex.OffsetEntrySize { // The files are larger than the part that is checked.
		var b []byte
		meta := batch.MetaWithoutProducer(batch.Offset(i), 0, 1000+int64(i/4))
		if err == nil {
			b, err = batch.Build(nil, meta, []batch.Record{{Value: []byte("v")}})
		}
		if err == nil {
			err = l.Append(1_000_000, b)
		}
		if err == nil && i == 0 {
			err = d.Checkpoint(1)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	want := describeLog(t, m.AfterKill())
	name := "/data/t-0/" + logdir.SegmentName(0)
	for _, suffix := range []string{logdir.SuffixIndex, logdir.SuffixTimeIndex} {
		b, err := vfs.ReadFile(m, name+suffix)
		if err != nil {
			t.Fatal(err)
		}
		width := logindex.OffsetEntrySize
		if suffix == logdir.SuffixTimeIndex {
			width = logindex.TimeEntrySize
		}
		damaged := slices.Clone(b)
		clear(damaged[len(b)-3*width : len(b)-2*width])
		for what, content := range map[string][]byte{
			"trailing zeros": append(slices.Clone(b), make([]byte, 10000*width)...), "a damaged entry": damaged,
			"part of an entry": b[:len(b)-5], "nothing": nil,
		} {
			k := m.AfterKill()
			if err := vfs.WriteInPlace(k, name+suffix, content, false); err != nil {
				t.Fatal(err)
			}
			if describeLog(t, k) != want {
				t.Errorf("%s with %s: the log differs from the one with intact indexes", suffix, what)
			}
		}
	}
}

// The zeros in preallocated indexes are not read. A thousand logs have 20 GB of them.
func TestPreallocatedIndexesAreNotReadInFull(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	writeLargeLog(t, m, 50)
	for what, fsys := range map[string]*vfs.Mem{"kill": m.AfterKill(), "power loss": m.AfterPowerLoss(1)} {
		want := describeLog(t, fsys.AfterKill())
		for _, suffix := range []string{logdir.SuffixIndex, logdir.SuffixTimeIndex} {
			name := "/data/t-0/" + logdir.SegmentName(0) + suffix
			b, err := vfs.ReadFile(fsys, name)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				t.Fatal(err)
			}
			if err := vfs.WriteInPlace(fsys, name, append(b, make([]byte, 10<<20)...), false); err != nil {
				t.Fatal(err)
			}
		}
		if got := describeLog(t, fsys.AfterKill()); got != want {
			t.Errorf("after a %s: the log differs from the one with trimmed indexes", what)
		}
		counted := &readCountingFS{FS: fsys}
		openLog(t, openDir(t, counted))
		if counted.bytesRead > 3<<20 {
			t.Errorf("after a %s: the startup read %d bytes; want at most 3 MiB", what, counted.bytesRead)
		}
	}
}

// describeLog opens the log and returns its offsets, epochs, timestamp lookups and batches as one string.
func describeLog(t *testing.T, fsys vfs.FS) string {
	l := openLog(t, openDir(t, fsys))
	es, err := l.Epochs()
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	fmt.Fprintln(&b, l.LocalStart(), l.EndOffset(), es)
	for ts := int64(990); ts < 2500; ts += 11 {
		at, ok, err := l.OffsetForTime(ts, nil)
		fmt.Fprintln(&b, ts, at, ok, err)
	}
	at, ok, err := l.MaxTimestamp(nil)
	fmt.Fprintln(&b, at, ok, err)
	b.Write(readAll(t, l))
	return b.String()
}

// After a power loss, a log is not trusted until it has been verified, however often the process is killed.
func TestPowerCutThenKill(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	writeLargeLog(t, m, 300)
	afterPowerLoss := m.AfterPowerLoss(1)
	openDir(t, afterPowerLoss) // The process is killed before it opens a log.
	afterKill := &readCountingFS{FS: afterPowerLoss.AfterKill()}
	d := openDir(t, afterKill)
	if d.sameBoot {
		t.Fatal("the directory is trusted before its log was verified")
	}
	openLog(t, d)
	if afterKill.bytesRead < 4<<20 {
		t.Fatalf("the startup after a kill read %d bytes; want at least 4 MiB", afterKill.bytesRead)
	}
	if err := d.Checkpoint(1); err != nil {
		t.Fatal(err)
	}
	if d = openDir(t, afterKill.FS.(*vfs.Mem).AfterKill()); !d.sameBoot {
		t.Fatal("the directory is not trusted after its log was verified")
	}
}
