package seglog

import (
	"errors"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/reserve"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/logdir"
)

// openWithReserve returns a log of several segments in a directory with a complete reserve.
func openWithReserve(t *testing.T, fsys vfs.FS) (*Log, *reserve.Reserve) {
	o := quietOptions
	o.Reserve = reserve.New(fsys, "/data", reserve.MinBytes, quietOptions.Logger)
	d, err := OpenDir(fsys, "/data", o)
	if err != nil {
		t.Fatal(err)
	}
	o.Reserve.Refill()
	l := openLog(t, d)
	appendBatches(t, l, 60)
	return l, o.Reserve
}

func TestReserveReleasesWhatIsNeededAndComesBeforeAppends(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]func(vfs.Usage) vfs.Usage{
		"bytes":  func(u vfs.Usage) vfs.Usage { return vfs.Usage{Bytes: u.Bytes} },
		"inodes": func(u vfs.Usage) vfs.Usage { return vfs.Usage{Inodes: u.Inodes} },
	} {
		m := vfs.NewMem()
		l, r := openWithReserve(t, m)
		full := limit(m.Usage())
		m.SetLimit(full)
		if err := r.Use(func() error { return vfs.WriteInPlace(m, "/data/x", make([]byte, 20<<10), false) }); err != nil {
			t.Fatalf("%s: a write with Use() = %v; want nil", name, err)
		}
		if used := limit(m.Usage()); used != full || !r.Depleted() {
			t.Errorf("%s: %+v of %+v are in use, and Depleted() = %v; want all, and true",
				name, used, full, r.Depleted())
		}
		if err := l.Append(0, oneBatch(t, 180, 1, 5000, 9)); vfs.LacksSpace(err) != (name == "bytes") {
			t.Errorf("%s: an append while the reserve is depleted: %v", name, err)
		}
		err := errors.Join(m.Remove("/data/x"), r.AdmitAppend())
		if r.Refill(); err != nil || r.Depleted() || limit(m.Usage()) != full {
			t.Errorf("%s: with free space, the error is %v and the usage %+v; want nil, and a refilled reserve",
				name, err, m.Usage())
		}
	}
}

func TestDeletedFilesAreRemovedBeforeTheReserveIsUsed(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	l, r := openWithReserve(t, m)
	if n, err := l.DeleteBefore(l.EndOffset()); n == 0 || err != nil {
		t.Fatalf("DeleteBefore() = %d, %v; want a deletion", n, err)
	}
	m.SetLimit(m.Usage())
	if err := l.RetryIfDiskFull(func() error { return l.Roll(0) }); err != nil || r.Depleted() {
		t.Errorf("Roll() = %v, with Depleted() = %v; want nil and false", err, r.Depleted())
	}
}

func TestSegmentsAreDeletedOnAFullDisk(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	faults := vfstest.NewFaults(m)
	l := openLog(t, openDir(t, faults))
	appendBatches(t, l, 60)
	faults.Fail(vfstest.OpWrite, "", 1, vfstest.Fault{Err: syscall.EDQUOT, Forever: true})
	faults.Fail(vfstest.OpRename, "", 1, vfstest.Fault{Err: syscall.EDQUOT, Forever: true})
	if err := l.Roll(0); !vfs.LacksSpace(err) {
		t.Fatal(err)
	}
	err := l.RollWithoutSnapshot(0)
	if _, errDelete := l.DeleteBefore(180); errors.Join(err, errDelete) != nil {
		t.Fatalf("DeleteBefore() = %v, after the error %v; want no errors", errDelete, err)
	}
	if l = openLog(t, openDir(t, m.AfterKill())); l.LocalStart() != 180 || l.EndOffset() != 180 {
		t.Errorf("the log has the offsets %d to %d; want 180 to 180", l.LocalStart(), l.EndOffset())
	}
}

func TestAppendThatFillsTheDiskLeavesNothing(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	l := openLog(t, openDir(t, m))
	l.SetConfig(DefaultConfig())
	appendBatches(t, l, 1)
	m.SetLimit(m.Usage())
	err := l.Append(0, oneBatch(t, 3, 1000, 1000, 0))
	if b, _ := vfs.ReadFile(m, l.active().filePath(logdir.SuffixLog)); !vfs.LacksSpace(err) || len(b) != len(readAll(t, l)) {
		t.Errorf("the error is %v, and the segment has %d bytes; want a lack of space, and only the readable batches",
			err, len(b))
	}
}
