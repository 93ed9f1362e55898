package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// TestRefusals: what the operating system refuses, or answers in its own way, the others do too.
func TestRefusals(t *testing.T) {
	mem := NewMem()
	if err := mem.MkdirAll("/root", 0o755); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		fs   FS
		root string
	}{"os": {OS(), t.TempDir()}, "mem": {mem, "/root"}, "faults": {NewFaults(OS()), t.TempDir()}} {
		t.Run(name, func(t *testing.T) { refuse(t, c.fs, c.root) })
	}
}

func refuse(t *testing.T, fsys FS, root string) {
	p := func(s string) string { return filepath.Join(root, s) }
	if err := errors.Join(fsys.MkdirAll(p("d/full"), 0o755), WriteNew(fsys, p("f"), []byte("hello"), false),
		WriteNew(fsys, p("d/full/g"), nil, false), fsys.MkdirAll(p("other"), 0o755)); err != nil {
		t.Fatal(err)
	}
	for name, err := range map[string]error{
		"a new file where one is":     ignore(fsys.OpenFile(p("f"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)),
		"writing to a directory":      ignore(fsys.OpenFile(p("d"), os.O_WRONLY, 0)),
		"a directory in a file":       fsys.MkdirAll(p("f/d"), 0o755),
		"a name in a file":            ignore(fsys.Stat(p("f/x"))),
		"a directory over a full one": fsys.Rename(p("other"), p("d")),
		"access of nothing":           fsys.Chmod(p("none"), 0o600),
		"a time of nothing":           fsys.Chtime(p("none"), time.Now()),
		"syncing no directory":        fsys.SyncDir(p("none")),
		"a lock nowhere":              ignore(fsys.Lock(p("none/lock"))),
		"a file nowhere":              WriteFile(fsys, p("none/f"), nil),
		"reading nothing":             ignore(ReadFile(fsys, p("none"))),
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
		t.Errorf("%v %v", info, err)
	}
	f, err := fsys.OpenFile(p("f"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 4)
	if n, err := f.ReadAt(b, 3); n != 2 || !errors.Is(err, io.EOF) || string(b[:n]) != "lo" {
		t.Errorf("over the end: %d %v %q", n, err, b)
	}
	if n, err := f.ReadAt(b, 5); n != 0 || !errors.Is(err, io.EOF) {
		t.Errorf("at the end: %d %v", n, err)
	}
	if _, err := f.ReadAt(b, -1); err == nil || errors.Is(err, io.EOF) {
		t.Errorf("before the start: %v", err)
	}
	if boot := fsys.Boot(); boot != fsys.Boot() {
		t.Error("the machine starts again and again")
	}
	lock, err := fsys.Lock(p("lock"))
	if err != nil {
		t.Fatal(err)
	}
	if err := lock.Close(); err != nil {
		t.Error(err)
	}
	if lock, err = fsys.Lock(p("lock")); err != nil {
		t.Error("a lock stays when it was given back:", err)
	} else {
		_ = lock.Close()
	}
}

// TestBoot: a kill leaves the machine running, and all that was written; a power cut doesn't.
func TestBoot(t *testing.T) {
	m := NewMem()
	if err := WriteNew(m, "/f", []byte("unsynced"), false); err != nil {
		t.Fatal(err)
	}
	if k := m.Kill(); k.Boot() != m.Boot() {
		t.Error("a kill starts the machine again")
	} else if b, err := ReadFile(k, "/f"); err != nil || string(b) != "unsynced" {
		t.Errorf("after a kill: %q %v", b, err)
	}
	if m.Crash(1).Boot() == m.Boot() {
		t.Error("nobody can tell a power cut")
	}
}

// TestIsTransient tells what ends by itself from what is broken.
func TestIsTransient(t *testing.T) {
	wrap := func(err error) error { return &fs.PathError{Op: "write", Path: "f", Err: err} }
	for _, err := range []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM} {
		if !IsTransient(wrap(err)) {
			t.Errorf("%v passes", err)
		}
	}
	for _, err := range []error{syscall.EIO, syscall.EROFS, fs.ErrNotExist, nil} {
		if IsTransient(wrap(err)) {
			t.Errorf("%v doesn't pass", err)
		}
	}
}

// TestWriteFile_Fails at each step: the old content stays, and the new one is there only when that was said.
func TestWriteFile_Fails(t *testing.T) {
	for _, op := range []Op{OpOpen, OpWrite, OpSync, OpRename, OpSyncDir} {
		f := NewFaults(NewMem())
		if err := WriteFile(f, "/f", []byte("old")); err != nil {
			t.Fatal(err)
		}
		f.Fail(op, "", 1, Fault{Err: syscall.EIO})
		if err := WriteFile(f, "/f", []byte("new")); !errors.Is(err, syscall.EIO) {
			t.Errorf("%s: %v", op, err)
		}
		want := "old"
		if op == OpSyncDir {
			want = "new"
		}
		if b, err := ReadFile(f, "/f"); err != nil || string(b) != want {
			t.Errorf("%s: %q %v", op, b, err)
		}
	}
}
