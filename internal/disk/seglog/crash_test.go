package seglog

import (
	"bytes"
	"errors"
	"slices"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// A write fails halfway, and so does the truncation after it.
func TestSealedSegmentHasNoBytesOfAFailedWrite(t *testing.T) {
	t.Parallel()
	const now = 1_000_000
	for name, seal := range map[string]func(*Log) error{
		"Roll":                func(l *Log) error { return l.Roll(now) },
		"RollWithoutSnapshot": func(l *Log) error { return l.RollWithoutSnapshot(now) },
		"Close":               (*Log).Close,
	} {
		m := vfs.NewMem()
		f := vfstest.NewFaults(m)
		l := openLog(t, openDir(t, f))
		kept, refused := oneBatch(t, 0, 2, 1000, 0), oneBatch(t, 2, 2, 1001, 0)
		if err := l.Append(now, kept); err != nil {
			t.Fatal(err)
		}
		f.Fail(vfstest.OpWrite, ".log", 1, vfstest.Fault{Err: syscall.ENOSPC, Short: len(refused) - 1})
		f.Fail(vfstest.OpTruncate, ".log", 1, vfstest.Fault{Err: syscall.ENOSPC})
		if err := l.Append(now, refused); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("Append() = %v; want ENOSPC", err)
		}
		if err := seal(l); err != nil {
			t.Fatalf("%s() = %v; want nil", name, err)
		}
		info, err := m.Stat(l.Path() + "/00000000000000000000.log")
		if err != nil {
			t.Fatal(err)
		}
		if info.Size() != int64(len(kept)) {
			t.Errorf("after %s, the segment has %d bytes; want the first batch's %d", name, info.Size(), len(kept))
		}
	}
}

// appendHalfway makes an append of two batches fail within the second one.
func appendHalfway(t *testing.T, f *vfstest.Faults, l *Log) {
	t.Helper()
	end := l.EndOffset()
	first, second := oneBatch(t, end, 2, 1001, 0), oneBatch(t, end+2, 2, 1001, 0)
	f.Fail(vfstest.OpWrite, ".log", 1, vfstest.Fault{Err: syscall.ENOSPC, Short: len(first) + 10})
	if err := l.Append(1_000_000, slices.Concat(first, second)); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("Append() = %v; want ENOSPC", err)
	}
}

func TestCloseOnAFullDiskStillFlushes(t *testing.T) {
	t.Parallel()
	full := vfstest.Fault{Err: syscall.ENOSPC, Forever: true}
	for step, fail := range map[string]func(*vfstest.Faults, *Log){
		"offset index": func(f *vfstest.Faults, _ *Log) { f.Fail(vfstest.OpWrite, ".index", 1, full) },
		"time index":   func(f *vfstest.Faults, _ *Log) { f.Fail(vfstest.OpWrite, ".timeindex", 1, full) },
		"removal of a failed write": func(f *vfstest.Faults, l *Log) {
			f.Fail(vfstest.OpTruncate, ".log", 1, full)
			appendHalfway(t, f, l)
		},
	} {
		m := vfs.NewMem()
		f := vfstest.NewFaults(m)
		d := openDir(t, f)
		l := openLog(t, d)
		appendBatches(t, l, 1)
		noErrors(t, l.Flush())
		appendBatches(t, l, 4)
		want := readAll(t, l)
		fail(f, l)
		if err := d.Close(1); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("%s: Close() = %v; want ENOSPC", step, err)
		}
		d = openDir(t, m.AfterPowerLoss(0))
		if clean, _ := d.CleanShutdown(); clean {
			t.Errorf("%s: the stop counts as clean; want a recovery", step)
		}
		if got := readAll(t, openLog(t, d)); !bytes.HasPrefix(got, want) {
			t.Errorf("%s: read %d bytes after a power loss; want the %d acknowledged ones", step, len(got), len(want))
		}
	}
}

// The truncation leaves the indexes synced, so no flush after the roll needs to sync the segment.
func TestRollRemovesAFailedWriteDurably(t *testing.T) {
	t.Parallel()
	for kept := 1; kept < 8; kept++ {
		m := vfs.NewMem()
		f := vfstest.NewFaults(m)
		d := openDir(t, f)
		l := openLog(t, d)
		appendBatches(t, l, kept)
		end := l.EndOffset()
		appendBatches(t, l, 2)
		noErrors(t, l.Flush(), l.TruncateTo(end), l.Flush())
		f.Fail(vfstest.OpTruncate, ".log", 1, vfstest.Fault{Err: syscall.ENOSPC})
		appendHalfway(t, f, l)
		noErrors(t, l.active().syncBatches()) // The kernel may write the failed write's bytes back.
		noErrors(t, l.Roll(1_000_000))
		appendBatches(t, l, 3)
		want := readAll(t, l)
		noErrors(t, d.Close(1))
		if got := readAll(t, openLog(t, openDir(t, m.AfterPowerLoss(0)))); !bytes.Equal(got, want) {
			t.Errorf("after %d batches: read %d bytes; want the %d acknowledged ones", kept, len(got), len(want))
		}
	}
}

// Each write in turn fails once for lack of space. At most one append fails, and the log stays usable.
func TestDiskFull(t *testing.T) {
	t.Parallel()
	for _, short := range []int{0, 1, 70} {
		for nth := 1; nth < 40; nth++ {
			m := vfs.NewMem()
			f := vfstest.NewFaults(m)
			d, err := OpenDir(f, "/data", quietOptions)
			if err != nil {
				t.Fatal(err)
			}
			l := openLog(t, d)
			f.Fail(vfstest.OpWrite, "/t-0/", nth, vfstest.Fault{Err: syscall.ENOSPC, Short: short})
			failed := 0
			for range 60 {
				o := l.EndOffset()
				err := l.Append(1_000_000, oneBatch(t, o, 2, 1000+int64(o), 0))
				if err != nil {
					failed++
					if !errors.Is(err, syscall.ENOSPC) || l.EndOffset() != o {
						t.Fatalf("Append() = %v, with the end at %d; want ENOSPC and the end at %d",
							err, l.EndOffset(), o)
					}
				}
			}
			if failed > 1 || l.EndOffset() != batch.Offset(2*(60-failed)) {
				t.Fatalf("write %d: %d appends failed, and the end is %d; want at most 1 failure, and all other batches",
					nth, failed, l.EndOffset())
			}
			want := readAll(t, l)
			if err := d.Close(1); err != nil {
				t.Fatal(err)
			}
			l = openLog(t, openDir(t, m))
			if got := readAll(t, l); !bytes.Equal(got, want) {
				t.Fatalf("write %d: %d bytes, want %d", nth, len(got), len(want))
			}
		}
	}
}

// After a failed sync it is unknown what is on the disk. The log refuses appends until it has been reopened
// and verified.
func TestFailedSync(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	f := vfstest.NewFaults(m)
	d, err := OpenDir(f, "/data", quietOptions)
	if err != nil {
		t.Fatal(err)
	}
	l := openLog(t, d)
	appendBatches(t, l, 10)
	f.Fail(vfstest.OpSync, logdir.SuffixLog, 1, vfstest.Fault{Err: syscall.EIO})
	if err := d.Checkpoint(1); !errors.Is(err, ErrSync) || !errors.Is(err, syscall.EIO) || l.RecoveryPoint() != 0 {
		t.Fatal(err)
	}
	if err := l.Append(1, oneBatch(t, 30, 1, 1, 0)); !errors.Is(err, ErrSync) {
		t.Fatal(err)
	}
	readAll(t, l)
	if err := d.Close(1); err == nil {
		t.Fatal("Close succeeded after a failed sync")
	}
	d = openDir(t, m)
	if clean, _ := d.CleanShutdown(); clean || openLog(t, d).EndOffset() != 30 {
		t.Fatal("the shutdown counts as clean, or the log has lost records")
	}
}
