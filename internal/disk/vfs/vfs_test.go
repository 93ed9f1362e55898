package vfs_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// Every file system behaves the same as long as nothing fails.
func TestOperations(t *testing.T) {
	mem := vfs.NewMem()
	if err := mem.MkdirAll("/root", 0o755); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		fs   vfs.FS
		root string
	}{"os": {vfs.OS(), t.TempDir()}, "mem": {mem, "/root"}, "faults": {vfstest.NewFaults(vfs.OS()), t.TempDir()}} {
		t.Run(name, func(t *testing.T) { checkOperations(t, c.fs, c.root) })
	}
}

func checkOperations(t *testing.T, fsys vfs.FS, root string) {
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	p := func(s string) string { return filepath.Join(root, s) }
	ok(fsys.MkdirAll(p("a/b"), 0o755))
	ok(vfs.WriteFile(fsys, p("a/b/f"), []byte("hello")))
	ok(vfs.WriteFile(fsys, p("a/b/f"), []byte("hi")))
	f, err := fsys.OpenFile(p("a/b/f"), os.O_RDWR, 0)
	ok(err)
	ok(vfs.WriteSync(f, make([]byte, 100<<10), 4))
	_, err = f.WriteAt([]byte("y"), 4)
	ok(err)
	ok(f.Datasync())
	ok(vfs.WriteSync(f, []byte("x"), 4))
	ok(f.Truncate(6))
	ok(f.Sync())
	if info, err := f.Stat(); err != nil || info.Size() != 6 || info.IsDir() {
		t.Fatal(info, err)
	}
	ok(f.Close())
	if b, err := vfs.ReadFile(fsys, p("a/b/f")); err != nil || !bytes.Equal(b, []byte("hi\x00\x00x\x00")) {
		t.Fatalf("ReadFile() = %q, %v; want %q, nil", b, err, "hi\x00\x00x\x00")
	}
	ok(fsys.Chmod(p("a/b/f"), 0o444))
	ok(fsys.Rename(p("a/b"), p("a/c")))
	ok(fsys.Rename(p("a/c/f"), p("a/c/g")))
	ents, err := fsys.ReadDir(p("a/c"))
	if err != nil || len(ents) != 1 || ents[0].Name() != "g" {
		t.Fatal(ents, err)
	}
	if info, err := fsys.Stat(p("a/c/g")); err != nil || info.Mode().Perm() != 0o444 || info.Size() != 6 {
		t.Fatal(info, err)
	}
	for _, err := range []error{
		fsys.Remove(p("a/b")), fsys.Rename(p("a/b"), p("q")), errorOf(fsys.Stat(p("a/b"))),
		errorOf(fsys.ReadDir(p("nowhere"))), errorOf(fsys.OpenFile(p("a/x"), os.O_RDONLY, 0)),
		errorOf(fsys.OpenFile(p("no/x"), os.O_CREATE|os.O_WRONLY, 0o644)),
	} {
		if !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
	}
	if fsys.Remove(p("a")) == nil {
		t.Fatal("a non-empty directory was removed")
	}
	ok(fsys.SyncDir(p("a")))
	ok(fsys.RemoveAll(p("a")))
	ok(fsys.RemoveAll(p("a")))
	lock, err := fsys.Lock(p(".lock"))
	ok(err)
	if _, err := fsys.Lock(p(".lock")); !errors.Is(err, vfs.ErrLocked) {
		t.Fatal(err)
	}
	ok(lock.Close())
}

func errorOf[T any](_ T, err error) error { return err }

// What was synced survives a power loss with every seed. The seed decides what else survives.
func TestPowerLoss(t *testing.T) {
	m := vfs.NewMem()
	_ = m.MkdirAll("/d", 0o755)
	_ = m.SyncDir("/")
	f, err := m.OpenFile("/d/f", os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = f.WriteAt([]byte("durable"), 0)
	_ = f.Sync()
	if _, err := m.AfterPowerLoss(0).Stat("/d/f"); err == nil {
		t.Fatal("a name that was never synced has survived")
	}
	_ = m.SyncDir("/d")
	_, _ = f.WriteAt([]byte("-lost-or-torn"), 7)
	_ = m.Rename("/d/f", "/d/g")
	seen := map[string]bool{}
	for seed := range uint64(200) {
		c := m.AfterPowerLoss(seed)
		b, err := vfs.ReadFile(c, "/d/f")
		if err != nil {
			if b, err = vfs.ReadFile(c, "/d/g"); err != nil {
				t.Fatal("neither the old name nor the new one has survived")
			}
			seen["renamed"] = true
		}
		if !bytes.HasPrefix(b, []byte("durable")) {
			t.Fatalf("seed %d: %q", seed, b)
		}
		seen[fmt.Sprint(len(b))] = true
		again, err := vfs.ReadFile(m.AfterPowerLoss(seed), "/d/f")
		if err == nil && !bytes.Equal(again, b) {
			t.Fatal("the same seed gave different outcomes")
		}
	}
	if !seen["renamed"] || !seen["7"] || !seen["20"] || len(seen) < 5 {
		t.Fatal(seen)
	}
}
