package zklog

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/jute"
)

// Open refuses invalid options and misplaced files, and its error says what to do.
func TestOpen_RefusesInvalidSetup(t *testing.T) {
	for _, c := range []struct {
		opts  Options
		files []string
		want  string
	}{
		{Options{}, nil, "dataDir is not set"},
		{Options{DataDir: "/d", Compression: "lz4"}, nil, "use gz or snappy"},
		{Options{DataDir: "/new", NoAutoCreate: true}, nil, "create it"},
		{Options{DataDir: "/d", LogDir: "/l"}, []string{"/d/version-2/log.5"}, "dataDir"},
		{Options{DataDir: "/d", LogDir: "/l"}, []string{"/l/version-2/snapshot.5.gz"}, "dataLogDir"},
		{Options{DataDir: "/d", LogDir: "/l"}, []string{"/d/version-2/snapshot.5", "/l/version-2/log.5", "/l/version-2/snapshot.x"}, ""},
	} {
		fsys := vfs.NewMem()
		for _, dir := range []string{"/d/version-2", "/l/version-2"} {
			if err := fsys.MkdirAll(dir, 0o755); err != nil {
				t.Fatal(err)
			}
		}
		for _, f := range c.files {
			if err := vfs.WriteInPlace(fsys, f, []byte("x"), true); err != nil {
				t.Fatal(err)
			}
		}
		c.opts.FS = fsys
		s, err := Open(c.opts)
		if c.want == "" && err == nil {
			if _, err := Open(c.opts); err == nil {
				t.Error("a second Open succeeded on a locked directory")
			}
			if err := s.Close(); err != nil {
				t.Error(err)
			}
			continue
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: Open() = %v; want an error with %q, or nil if that is empty", c, err, c.want)
		}
	}
}

// The file "initialize" counts only once.
func TestTakeInitialize(t *testing.T) {
	fsys := vfs.NewMem()
	s := openStore(t, fsys)
	write := func(name, text string) {
		t.Helper()
		if err := vfs.WriteInPlace(fsys, "/d/"+name, []byte(text), true); err != nil {
			t.Fatal(err)
		}
	}
	write("initialize", "")
	for _, want := range []bool{true, false} {
		if ok, err := s.ConsumeInitializeFile(); ok != want || err != nil {
			t.Errorf("ConsumeInitializeFile() = %t, %v; want %t, nil", ok, err, want)
		}
	}
}

// After a failed write or sync, every further operation fails. A restart recovers all that was synced before.
func TestStore_StaysFailedAfterDiskError(t *testing.T) {
	for _, c := range []struct {
		op    vfstest.Op
		short int
		err   error
	}{
		{vfstest.OpWrite, 0, syscall.ENOSPC},
		{vfstest.OpWrite, 30, syscall.ENOSPC},
		{vfstest.OpSync, 0, syscall.EIO},
		{vfstest.OpTruncate, 0, syscall.ENOSPC},
		{vfstest.OpOpen, 0, syscall.EIO},
	} {
		mem := vfs.NewMem()
		faults := vfstest.NewFaults(mem)
		s, err := Open(Options{FS: faults, DataDir: "/d", PreAlloc: 4 << 10, TrustEmpty: true})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Recover(new(fakeTree)); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(s.Append(testTxn(1, 5)), s.Sync()); err != nil {
			t.Fatal(err)
		}
		if c.op == vfstest.OpOpen {
			if err := errors.Join(s.Roll(), s.Sync()); err != nil {
				t.Fatal(err)
			}
		}
		faults.Fail(c.op, "log.", 1, vfstest.Fault{Err: c.err, Short: c.short})
		err = s.Append(testTxn(2, 9000))
		if c.op == vfstest.OpSync {
			err = s.Sync()
		}
		if !errors.Is(err, c.err) {
			t.Errorf("%+v: the write returned %v; want %v", c, err, c.err)
		}
		for what, err := range map[string]error{"append": s.Append(testTxn(3, 5)), "sync": s.Sync(), "roll": s.Roll(), "truncate": s.TruncateTo(1)} {
			if !errors.Is(err, ErrFailed) || !errors.Is(err, c.err) {
				t.Errorf("%+v: a later %s = %v; want ErrFailed and %v", c, what, err, c.err)
			}
		}
		_ = s.Close()
		for seed := range uint64(4) {
			var got fakeTree
			s, err := Open(Options{FS: mem.AfterPowerLoss(seed), DataDir: "/d", TrustEmpty: true})
			if err != nil {
				t.Fatal(err)
			}
			if rec, err := s.Recover(&got); err != nil || rec.LastZxid < 1 || rec.LastZxid > 2 || got != treeAfter(rec.LastZxid) {
				t.Errorf("%+v, after a restart: %+v %v", c, rec, err)
			}
		}
	}
}

// Append refuses transactions that would make the log unreadable.
func TestAppend_RefusesInvalidTransactions(t *testing.T) {
	s := openStore(t, vfs.NewMem())
	if _, err := s.Recover(new(fakeTree)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.Append(), s.Append(testTxn(5, 5)), s.Sync(), s.Sync()); err != nil {
		t.Fatal(err)
	}
	for name, batch := range map[string][][]byte{
		"too short": {make([]byte, txnHeaderSize-1)}, "backwards": {testTxn(4, 1)}, "again": {testTxn(5, 1)},
		"backwards within": {testTxn(7, 1), testTxn(6, 1)}, "twice": {testTxn(7, 1), testTxn(7, 1)},
	} {
		if err := s.Append(batch...); err == nil {
			t.Errorf("%s: Append succeeded", name)
		}
	}
	if err := errors.Join(s.Append(testTxn(6, 5)), s.Sync()); err != nil {
		t.Error("a refused batch made the log unusable:", err)
	}
	if err := errors.Join(s.Close(), s.Close()); err != nil {
		t.Error(err)
	}
	if err := s.Append(testTxn(8, 5)); err == nil {
		t.Error("Append succeeded after Close")
	}
}

// With forceSync=no the operating system writes the log at any time and in any order. A hole that a power cut
// leaves cannot be told from damage, so the start is refused and the records after the hole are kept.
func TestNoSync_PowerCut(t *testing.T) {
	const path = "/d/version-2/log.1"
	fsys := vfs.NewMem()
	s, err := Open(Options{FS: fsys, DataDir: "/d", NoSync: true, TrustEmpty: true})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Recover(new(fakeTree)); err != nil {
		t.Fatal(err)
	}
	for zxid := range jute.Zxid(30) {
		if err := errors.Join(s.Append(testTxn(zxid+1, 600)), s.Sync()); err != nil {
			t.Fatal(err)
		}
	}
	intact, err := vfs.ReadFile(fsys, path)
	if err != nil {
		t.Fatal(err)
	}
	clear(intact[vfs.BlockSize : 2*vfs.BlockSize]) // This block never reached the disk, but its neighbors did.
	disk := fsys.AfterKill()
	if err := vfs.WriteInPlace(disk, path, intact, true); err != nil {
		t.Fatal(err)
	}
	var got fakeTree
	if s, err = Open(Options{FS: disk, DataDir: "/d", NoSync: true, TrustEmpty: true}); err != nil {
		t.Fatal(err)
	}
	if rec, err := s.Recover(&got); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "valid records follow") {
		t.Errorf(`Recover() = %+v, %v with the tree %+v; want ErrCorrupt with "valid records follow"`,
			rec, err, got)
	}
}

// largePaths returns the paths of largeSnapshot, which is larger than any buffer. Most of its znodes are
// small, and some have 100 KiB.
func largePaths() (out []string) {
	out = []string{"", "/n"}
	for i := range 400 {
		out = append(out, fmt.Sprintf("/n/%03d", i))
	}
	return out
}

func largeSnapshot(zxid jute.Zxid) *Snapshot {
	return &Snapshot{
		Zxid: zxid, Sessions: func(func(jute.SessionID, int32) bool) {},
		ACLs: func(yield func(int64, []jute.ACL) bool) { _ = yield(1, nil) && yield(2, jute.OpenACL()) },
		Nodes: func(yield func(string, jute.DataNode) bool) {
			for i, path := range largePaths() {
				n := jute.DataNode{ACL: -1, Data: make([]byte, i)}
				if i%50 == 1 {
					n.Data = make([]byte, 100<<10)
					for j := range n.Data {
						n.Data[j] = byte(j * j >> (i % 7))
					}
				}
				if !yield(path, n) {
					return
				}
			}
		},
	}
}
