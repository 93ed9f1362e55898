package vfs_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// windowsRules refuses to rename a folder in which a file is open, and to sync a read-only file.
type windowsRules struct {
	vfs.FS
	opened []vfs.File
}

func (w *windowsRules) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := w.FS.OpenFile(name, flag, perm)
	if err == nil {
		w.opened = append(w.opened, f)
	}
	if flag == os.O_RDONLY {
		return readOnlyFile{f}, err
	}
	return f, err
}

type readOnlyFile struct{ vfs.File }

func (readOnlyFile) Sync() error { return fs.ErrPermission }

func (w *windowsRules) Rename(from, to string) error {
	inside, _ := filepath.Glob(from + "/*")
	for _, name := range inside {
		named, _ := os.Stat(name)
		for _, f := range w.opened {
			if open, err := f.Stat(); err == nil && os.SameFile(open, named) {
				return fs.ErrPermission
			}
		}
	}
	return w.FS.Rename(from, to)
}

func TestReopenOnRename(t *testing.T) {
	t.Chdir(t.TempDir())
	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	fsys, files := vfs.ReopenOnRename(&windowsRules{FS: vfs.OS()}), map[string]vfs.File{}
	create := func(name, text string) {
		check(fsys.MkdirAll(filepath.Dir(name), 0o755))
		f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC|os.O_EXCL, 0o644)
		check(err)
		_, err = f.WriteAt([]byte(text), 0)
		check(err)
		files[text] = f
	}
	create("t-1/log", "replaced")
	create("t-1/log.swap", "renamed")
	create("t-1/index", "removed")
	create("t-10/log", "neighbour")
	check(fsys.Rename("t-1/log.swap", "t-1/log"), fsys.Remove("t-1/index"))
	create("t-1/index", "recreated")
	if fsys.Rename("t-1", "t-10") == nil {
		t.Fatal("a folder has replaced another")
	}
	check(fsys.Rename("t-1", "moved"), fsys.Rename("moved", "deleted"))
	for text, f := range files {
		info, err := f.Stat()
		check(err)
		got := make([]byte, info.Size())
		if _, err := f.ReadAt(got, 0); err != nil || string(got) != text || f.OS() != nil {
			t.Errorf("read %q, want %q: %v", got, text, err)
		}
		check(f.Truncate(3), f.Sync(), f.Datasync(), f.Close())
	}
	if got, err := vfs.ReadFile(fsys, "deleted/log"); string(got) != "ren" {
		t.Errorf("the log holds %q: %v", got, err)
	}
	reader, err := fsys.OpenFile("deleted/log", os.O_RDONLY, 0)
	check(err)
	check(reader.Sync(), fsys.RemoveAll("deleted"), reader.Sync(), reader.Close())
}
