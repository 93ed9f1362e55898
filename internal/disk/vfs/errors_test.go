package vfs_test

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// All implementations reject the operations that the operating system rejects, and agree on its edge cases.
func TestInvalidOperationsFail(t *testing.T) {
	mem := vfs.NewMem()
	if err := mem.MkdirAll("/root", 0o755); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		fs   vfs.FS
		root string
	}{"os": {vfs.OS(), t.TempDir()}, "mem": {mem, "/root"}, "faults": {vfstest.NewFaults(vfs.OS()), t.TempDir()}} {
		t.Run(name, func(t *testing.T) { checkInvalidOperations(t, c.fs, c.root) })
	}
}

func checkInvalidOperations(t *testing.T, fsys vfs.FS, root string) {
	p := func(s string) string { return filepath.Join(root, s) }
	if err := errors.Join(fsys.MkdirAll(p("d/full"), 0o755), vfs.WriteInPlace(fsys, p("f"), []byte("hello"), false),
		vfs.WriteInPlace(fsys, p("d/full/g"), nil, false), fsys.MkdirAll(p("other"), 0o755)); err != nil {
		t.Fatal(err)
	}
	for name, err := range map[string]error{
		"exclusive create of an existing file": errorOf(fsys.OpenFile(p("f"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)),
		"open a directory for writing":         errorOf(fsys.OpenFile(p("d"), os.O_WRONLY, 0)),
		"mkdir below a file":                   fsys.MkdirAll(p("f/d"), 0o755),
		"stat below a file":                    errorOf(fsys.Stat(p("f/x"))),
		"rename over a non-empty directory":    fsys.Rename(p("other"), p("d")),
		"chmod of a missing file":              fsys.Chmod(p("none"), 0o600),
		"chtime of a missing file":             fsys.Chtime(p("none"), time.Now()),
		"sync of a missing directory":          fsys.SyncDir(p("none")),
		"lock in a missing directory":          errorOf(fsys.Lock(p("none/lock"))),
		"write in a missing directory":         vfs.WriteFile(fsys, p("none/f"), nil),
		"read of a missing file":               errorOf(vfs.ReadFile(fsys, p("none"))),
	} {
		if err == nil {
			t.Errorf("%s: not refused", name)
		}
	}
	then := time.Date(2001, 2, 3, 4, 5, 6, 0, time.UTC)
	if err := fsys.Chtime(p("f"), then); err != nil {
		t.Error(err)
	}
	if info, err := fsys.Stat(p("f")); err != nil || !info.ModTime().Equal(then) || info.Name() != "f" || info.IsDir() {
		t.Errorf("Stat(f) = %v, %v; want the file f, modified at %v", info, err, then)
	}
	f, err := fsys.OpenFile(p("f"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 4)
	if n, err := f.ReadAt(b, 3); n != 2 || !errors.Is(err, io.EOF) || string(b[:n]) != "lo" {
		t.Errorf("read across the end: %d %v %q", n, err, b)
	}
	if n, err := f.ReadAt(b, 5); n != 0 || !errors.Is(err, io.EOF) {
		t.Errorf("at the end: %d %v", n, err)
	}
	if _, err := f.ReadAt(b, -1); err == nil || errors.Is(err, io.EOF) {
		t.Errorf("before the start: %v", err)
	}
	if boot := fsys.Boot(); boot != fsys.Boot() {
		t.Error("the boot id changed between two calls")
	}
	lock, err := fsys.Lock(p("lock"))
	if err != nil {
		t.Fatal(err)
	}
	if err := lock.Close(); err != nil {
		t.Error(err)
	}
	if lock, err = fsys.Lock(p("lock")); err != nil {
		t.Error("a released lock cannot be taken again:", err)
	} else {
		_ = lock.Close()
	}
}

// A kill keeps the boot id and everything that was written. A power loss changes the boot id.
func TestBoot(t *testing.T) {
	m := vfs.NewMem()
	if err := vfs.WriteInPlace(m, "/f", []byte("unsynced"), false); err != nil {
		t.Fatal(err)
	}
	if k := m.AfterKill(); k.Boot() != m.Boot() {
		t.Error("a kill changed the boot id")
	} else if b, err := vfs.ReadFile(k, "/f"); err != nil || string(b) != "unsynced" {
		t.Errorf("after a kill: %q %v", b, err)
	}
	if m.AfterPowerLoss(1).Boot() == m.Boot() {
		t.Error("a power loss did not change the boot id")
	}
}

func TestIsTransient(t *testing.T) {
	wrap := func(err error) error { return &fs.PathError{Op: "write", Path: "f", Err: err} }
	for _, err := range []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM} {
		if !vfs.IsTransient(wrap(err)) {
			t.Errorf("%v does not count as transient", err)
		}
	}
	for _, err := range []error{syscall.EIO, syscall.EROFS, fs.ErrNotExist, nil} {
		if vfs.IsTransient(wrap(err)) {
			t.Errorf("%v counts as transient", err)
		}
	}
}

// If WriteFile fails before or at its rename, the old content stays. If it fails later, the new one is
// complete.
func TestWriteFile_Fails(t *testing.T) {
	for _, op := range []vfstest.Op{vfstest.OpOpen, vfstest.OpWrite, vfstest.OpSync, vfstest.OpRename, vfstest.OpSyncDir} {
		f := vfstest.NewFaults(vfs.NewMem())
		if err := vfs.WriteFile(f, "/f", []byte("old")); err != nil {
			t.Fatal(err)
		}
		f.Fail(op, "", 1, vfstest.Fault{Err: syscall.EIO})
		if err := vfs.WriteFile(f, "/f", []byte("new")); !errors.Is(err, syscall.EIO) {
			t.Errorf("a failing %s: WriteFile() = %v; want EIO", op, err)
		}
		want := "old"
		if op == vfstest.OpSyncDir {
			want = "new"
		}
		if b, err := vfs.ReadFile(f, "/f"); err != nil || string(b) != want {
			t.Errorf("after a failing %s: ReadFile() = %q, %v; want %q, nil", op, b, err, want)
		}
	}
}
