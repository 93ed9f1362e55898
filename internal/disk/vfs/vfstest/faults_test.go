package vfstest

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

func TestFaults(t *testing.T) {
	f := NewFaults(vfs.NewMem())
	_ = f.MkdirAll("/d", 0o755)
	f.Fail(OpWrite, "log", 2, Fault{Err: syscall.ENOSPC, Short: 3})
	f.Fail(OpSync, "log", 1, Fault{Err: syscall.EIO, Forever: true})
	x, err := f.OpenFile("/d/x.log", os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	if n, err := x.WriteAt([]byte("first"), 0); n != 5 || err != nil {
		t.Fatal(n, err)
	}
	if n, err := x.WriteAt([]byte("second"), 5); n != 3 || !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(n, err)
	}
	for range 2 {
		if err := x.Datasync(); !errors.Is(err, syscall.EIO) {
			t.Fatal(err)
		}
	}
	f.Clear()
	if err := x.Sync(); err != nil {
		t.Fatal(err)
	}
	var ops []Op
	f.Watch(func(_ int, op Op, _ string) { ops = append(ops, op) })
	f.HaltAfter(1)
	if err := f.SyncDir("/d"); err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{
		f.Remove("/d/x.log"), f.RemoveAll("/d"), f.Rename("/d", "/e"), f.MkdirAll("/e", 0),
		f.SyncDir("/d"), x.Truncate(0), errorOf(f.ReadDir("/d")), errorOf(f.Stat("/d")), errorOf(f.Lock("/d/l")),
		errorOf(f.OpenFile("/d/y", os.O_CREATE, 0)), errorOf(x.ReadAt(make([]byte, 1), 0)),
	} {
		if !errors.Is(err, ErrHalted) {
			t.Fatal(err)
		}
	}
	if len(ops) != 9 || ops[0] != OpSyncDir || f.Ops() < 9 {
		t.Fatal(ops)
	}
}

func errorOf[T any](_ T, err error) error { return err }
