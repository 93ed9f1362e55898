//go:build long

package zklog

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/jute"
)

// With forceSync=no the log is never synced, and it is recovered as usual.
func TestNoSync(t *testing.T) {
	fsys := vfs.NewMem()
	faults := vfstest.NewFaults(fsys)
	s, err := Open(Options{FS: faults, DataDir: "/d", NoSync: true, TrustEmpty: true})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Recover(new(fakeTree)); err != nil {
		t.Fatal(err)
	}
	faults.Fail(vfstest.OpSync, "log.", 1, vfstest.Fault{Err: syscall.EIO, Forever: true})
	if err := errors.Join(s.Append(testTxn(1, 1)), s.Sync(), s.Roll(), s.Sync(), s.Append(testTxn(2, 1)), s.Sync(), s.Close()); err != nil {
		t.Error(err)
	}
	var got fakeTree
	if s, err = Open(Options{FS: fsys, DataDir: "/d", TrustEmpty: true}); err != nil {
		t.Fatal(err)
	}
	if rec, err := s.Recover(&got); err != nil || rec.LastZxid != 2 || got != treeAfter(2) {
		t.Errorf("Recover() = %+v, %v; want the last zxid 0x2 and its tree", rec, err)
	}
}

// A large snapshot is read back with every compression method. If it is truncated, the previous snapshot is
// loaded instead.
func TestSnapshotCompression(t *testing.T) {
	for _, method := range []string{"", "gz", "snappy"} {
		fsys := vfs.NewMem()
		s, err := Open(Options{FS: fsys, DataDir: "/d", Compression: method})
		if err != nil {
			t.Fatal(err)
		}
		must(t, s.Append(testTxn(1, 5), testTxn(2, 5)))
		var paths []string
		for zxid := jute.Zxid(1); zxid <= 2; zxid++ {
			path, size, err := s.SaveSnapshot(largeSnapshot(zxid))
			if err != nil || size < 1000 {
				t.Fatal(path, size, err)
			}
			paths = append(paths, path)
		}
		k := &recorder{}
		rec, err := s.Recover(k)
		if err != nil || rec.SnapshotPath != paths[1] || rec.SnapshotInfo.Nodes != 402 || !slices.Equal(k.paths, largePaths()) {
			t.Fatalf("%s: Recover() = %+v, %v; want all 402 nodes of the second snapshot", method, rec, err)
		}
		intact, err := vfs.ReadFile(fsys, paths[1])
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range []int{0, 5, 100, len(intact) / 2, len(intact) - 1} {
			if err := vfs.WriteInPlace(fsys, paths[1], intact[:n], true); err != nil {
				t.Fatal(err)
			}
			rec, err := s.Recover(k)
			if err != nil || rec.SnapshotPath != paths[0] || len(rec.Warnings) != 1 || !strings.Contains(rec.Warnings[0], paths[1]) {
				t.Errorf("%q cut to %d: %+v %v", method, n, rec, err)
			}
		}
		if err := errors.Join(vfs.WriteInPlace(fsys, paths[1], intact[:50], true), vfs.WriteInPlace(fsys, paths[0], intact[:90], true)); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Recover(k); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), paths[1]) {
			t.Errorf("%q: none can be read: %v", method, err)
		}
	}
}
