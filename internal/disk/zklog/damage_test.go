package zklog

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/jute"
)

// threeLogs returns a directory with the transactions 1 to 30 in three logs, and snapshots at 0, 10 and 20.
// Like a directory of Apache's server, it has no manifest.
func threeLogs(t *testing.T) *vfs.Mem {
	t.Helper()
	mem := vfs.NewMem()
	s := openStore(t, mem)
	k := fakeTree{}
	if _, err := s.Recover(&k); err != nil {
		t.Fatal(err)
	}
	for zxid := jute.Zxid(1); zxid <= 30; zxid++ {
		if zxid%10 == 1 {
			if _, _, err := s.SaveSnapshot(k.snapshot()); err != nil {
				t.Fatal(err)
			}
		}
		if err := errors.Join(s.Append(testTxn(zxid, 20+int(zxid))), s.Sync()); err != nil {
			t.Fatal(err)
		}
		k.apply(zxid)
		if zxid%10 == 0 {
			if err := s.Roll(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := errors.Join(s.Close(), mem.Remove(s.manifestPath())); err != nil {
		t.Fatal(err)
	}
	return mem.AfterKill()
}

// recordOffset finds the record of a transaction in the content of a log that threeLogs wrote.
func recordOffset(t *testing.T, file []byte, zxid jute.Zxid) int {
	t.Helper()
	i := bytes.Index(file, testTxn(zxid, 20+int(zxid)))
	if i < 0 {
		t.Fatalf("no transaction %v", zxid)
	}
	return i - recordHeaderSize
}

// withoutSyncMarker erases the sync marker, so that the log looks as if Apache's server had written it.
func withoutSyncMarker(file []byte) []byte {
	i := bytes.LastIndex(file, []byte("KZLN"))
	if i < 0 {
		return file
	}
	clear(file[i : i+syncMarkerSize])
	return file
}

// A start either truncates a log that is not fully readable, or refuses it and names the file and the offset.
func TestDamage(t *testing.T) {
	cases := []struct {
		name        string
		dataFile    string
		change      func(t *testing.T, b []byte) []byte
		want        jute.Zxid // The last zxid that is recovered, or 0 if the start is refused.
		namedRecord jute.Zxid // The record that the error or the warning names.
	}{
		{"a flipped bit in the middle of the newest log", "log.15", func(t *testing.T, b []byte) []byte {
			b[recordOffset(t, b, 25)+40] ^= 4
			return b
		}, 0, 25},
		{"a flipped bit in the middle, no sync marker", "log.15", func(t *testing.T, b []byte) []byte {
			b[recordOffset(t, b, 25)+40] ^= 4
			return withoutSyncMarker(b)
		}, 0, 25},
		{"a flipped bit in a record's length, no sync marker", "log.15", func(t *testing.T, b []byte) []byte {
			b[recordOffset(t, b, 25)+9] ^= 1
			return withoutSyncMarker(b)
		}, 0, 25},
		{"a flipped bit in an end mark, no sync marker", "log.15", func(t *testing.T, b []byte) []byte {
			b[recordOffset(t, b, 26)-1] ^= 1
			return withoutSyncMarker(b)
		}, 0, 25},
		{"a flipped bit in the last record, which the sync marker covers", "log.15", func(t *testing.T, b []byte) []byte {
			b[recordOffset(t, b, 30)+20] ^= 4
			return b
		}, 0, 30},
		{"the last record torn, no sync marker", "log.15", func(t *testing.T, b []byte) []byte {
			clear(b[recordOffset(t, b, 30)+20:])
			return withoutSyncMarker(b)
		}, 29, 30},
		{"the file cut within the last record", "log.15", func(t *testing.T, b []byte) []byte {
			return b[:recordOffset(t, b, 30)+20]
		}, 29, 30},
		{"the file cut within a record's header", "log.15", func(t *testing.T, b []byte) []byte {
			return b[:recordOffset(t, b, 30)+5]
		}, 29, 30},
		{"a hole before valid records, no sync marker", "log.15", func(t *testing.T, b []byte) []byte {
			from := recordOffset(t, b, 27)
			clear(b[from+15 : from+recordHeaderSize+txnHeaderSize+20+27+1])
			return withoutSyncMarker(b)
		}, 0, 27},
		{"a whole record zeroed, no sync marker", "log.15", func(t *testing.T, b []byte) []byte {
			clear(b[recordOffset(t, b, 27):recordOffset(t, b, 28)])
			return withoutSyncMarker(b)
		}, 0, 27},
		{"the beginning zeroed, no sync marker", "log.15", func(t *testing.T, b []byte) []byte {
			clear(b[:recordOffset(t, b, 28)])
			return withoutSyncMarker(b)
		}, 0, 0},
		{"an older log truncated, leaving a gap before the next", "log.b", func(t *testing.T, b []byte) []byte {
			return b[:recordOffset(t, b, 20)+20]
		}, 0, 20},
		{"the end of an older log zeroed, no sync marker", "log.b", func(t *testing.T, b []byte) []byte {
			clear(b[recordOffset(t, b, 20)+20:])
			return withoutSyncMarker(b)
		}, 0, 20},
		{"nothing but zeros", "log.15", func(_ *testing.T, b []byte) []byte { clear(b); return b }, 20, 0},
		{"an empty file", "log.15", func(*testing.T, []byte) []byte { return nil }, 20, 0},
		{"less than a header", "log.15", func(_ *testing.T, b []byte) []byte { return b[:7] }, 20, 0},
		{"a wrong magic number", "log.15", func(_ *testing.T, b []byte) []byte { copy(b, "nope"); return b }, 0, 0},
		{"a flipped bit in a log that the snapshot covers", "log.b", func(t *testing.T, b []byte) []byte {
			b[recordOffset(t, b, 15)+40] ^= 4
			return b
		}, 30, 0},
	}
	base := threeLogs(t)
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			fsys := base.AfterKill()
			path := "/d/version-2/" + c.dataFile
			b, err := vfs.ReadFile(fsys, path)
			if err != nil {
				t.Fatal(err)
			}
			if c.dataFile == "log.b" && c.want == 0 { // The log is needed only without the snapshot that covers it.
				if err := fsys.Remove("/d/version-2/snapshot.14"); err != nil {
					t.Fatal(err)
				}
			}
			offset := 0
			if c.namedRecord != 0 {
				offset = recordOffset(t, b, c.namedRecord)
			}
			if err := vfs.WriteInPlace(fsys, path, c.change(t, b), true); err != nil {
				t.Fatal(err)
			}
			var got fakeTree
			s := openStore(t, fsys)
			rec, err := s.Recover(&got)
			if c.want == 0 {
				if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), fmt.Sprintf("%s: offset %d:", path, offset)) {
					t.Fatalf("Recover() = %v; want ErrCorrupt at offset %d of %s", err, offset, path)
				}
				return
			}
			if err != nil || rec.LastZxid != c.want || got != treeAfter(c.want) {
				t.Fatalf("Recover() = %+v, %v; want the last zxid %v and its tree", rec, err, c.want)
			}
			if c.namedRecord != 0 && (len(rec.Warnings) != 1 || !strings.Contains(rec.Warnings[0], fmt.Sprintf("%s: offset %d:", path, offset))) {
				t.Errorf("Recover() warns %q; want one warning for offset %d of %s",
					rec.Warnings, offset, path)
			}
			if err := errors.Join(s.Append(testTxn(c.want+1, 5)), s.Sync(), s.Close()); err != nil {
				t.Fatal(err)
			}
			s = openStore(t, fsys)
			if rec, err = s.Recover(&got); err != nil || rec.LastZxid != c.want+1 || len(rec.Warnings) > 0 {
				t.Errorf("the next start: %+v %v", rec, err)
			}
		})
	}
}

// A torn tail in an older log is accepted if the next log starts a later epoch.
func TestDamage_LaterEpoch(t *testing.T) {
	mem := threeLogs(t)
	path := "/d/version-2/log.15"
	b, err := vfs.ReadFile(mem, path)
	if err != nil {
		t.Fatal(err)
	}
	next := appendRecord(appendFileHeader(nil), testTxn(0x100000001, 5))
	err = errors.Join(vfs.WriteInPlace(mem, path, b[:recordOffset(t, b, 30)+20], true),
		vfs.WriteInPlace(mem, "/d/version-2/log.100000001", next, true))
	if err != nil {
		t.Fatal(err)
	}
	k := &recorder{}
	s := openStore(t, mem)
	rec, err := s.Recover(k)
	if err != nil || rec.LastZxid != 0x100000001 || len(k.txns) != 10 || len(rec.Warnings) != 1 {
		t.Errorf("Recover() = %+v, %v with %d transactions; want the last zxid 0x100000001, one warning and 10 transactions",
			rec, err, len(k.txns))
	}
}

// Valid records after a damaged one are found even if the records are larger than the read buffer.
func TestDamage_LargeRecords(t *testing.T) {
	for _, c := range []struct {
		name   string
		size   int
		change func(b []byte, records []int64) []byte
		want   jute.Zxid
	}{
		{"a flipped bit", 400 << 10, func(b []byte, r []int64) []byte { b[r[1]+200<<10] ^= 1; return b }, 0},
		{"a page of zeros", 400 << 10, func(b []byte, r []int64) []byte { clear(b[r[1]+100<<10:][:8<<10]); return b }, 0},
		{"the last record torn", 400 << 10, func(b []byte, r []int64) []byte { clear(b[r[2]+300<<10:]); return b }, 2},
		{"a length too long", 300, func(b []byte, r []int64) []byte { b[r[1]+9] = 0x40; return b }, 0},
		{"a length too short", 300, func(b []byte, r []int64) []byte { b[r[1]+10] = 0; return b }, 0},
		{"no length", 300, func(b []byte, r []int64) []byte { clear(b[r[1]+8:][:4]); return b }, 0},
		{"a checksum's upper half", 300, func(b []byte, r []int64) []byte { b[r[1]] = 1; return b }, 0},
	} {
		fsys := vfs.NewMem()
		s, err := Open(Options{FS: fsys, DataDir: "/d", TrustEmpty: true})
		if err != nil {
			t.Fatal(err)
		}
		b, starts := appendFileHeader(nil), []int64{}
		for zxid := jute.Zxid(1); zxid <= 3; zxid++ {
			starts = append(starts, int64(len(b)))
			b = appendRecord(b, testTxn(zxid, c.size))
		}
		b = c.change(append(b, make([]byte, 300<<10)...), starts)
		if err := vfs.WriteInPlace(fsys, "/d/version-2/log.1", b, true); err != nil {
			t.Fatal(err)
		}
		var got fakeTree
		rec, err := s.Recover(&got)
		switch {
		case c.want == 0:
			if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), fmt.Sprintf("log.1: offset %d:", starts[1])) {
				t.Errorf("%s: Recover() = %+v, %v; want ErrCorrupt at offset %d of log.1",
					c.name, rec, err, starts[1])
			}
		case err != nil || rec.LastZxid != c.want || got != treeAfter(c.want):
			t.Errorf("%s: Recover() = %+v, %v; want the last zxid %v and its tree",
				c.name, rec, err, c.want)
		}
	}
}

// A snapshot with an impossible field is refused, and the error names the offset.
func TestDamage_SnapshotFields(t *testing.T) {
	head := jute.AppendLong(jute.AppendInt(jute.AppendInt(nil, snapMagic), fileVersion), snapDBID)
	ints := func(b []byte, n ...int32) []byte {
		b = bytes.Clone(b)
		for _, i := range n {
			b = jute.AppendInt(b, i)
		}
		return b
	}
	root := (&jute.DataNode{ACL: -1}).Append(jute.AppendString(ints(head, 0, 0), ""))
	for name, b := range map[string][]byte{
		"wrong magic number":     []byte("nope, nothing of the kind"),
		"negative session count": ints(head, -5),
		"negative ACL count":     ints(head, 0, -1),
		"ACL of -7 entries":      ints(head, 0, 1, 0, 3, -7),
		"scheme of length -1":    ints(head, 0, 1, 0, 3, 1, 31, -1),
		"path of length -9":      ints(root, -9),
		"path of 2 GiB":          ints(root, 1<<31-1),
		"data of length -2":      ints(jute.AppendString(bytes.Clone(root), "/a"), -2),
		"data of 2 GiB":          ints(jute.AppendString(bytes.Clone(root), "/a"), 1<<31-1),
		"ends after a path":      jute.AppendString(bytes.Clone(root), "/a"),
		"wrong checksum in seal": ints(jute.AppendString(bytes.Clone(root), "/"), 0, 5, 1),
		"wrong marker in seal":   jute.AppendString(jute.AppendLong(jute.AppendString(bytes.Clone(root), "/"), 5), "#"),
		"two billion ACLs":       ints(head, 0, 1<<31-1),
	} {
		_, err := ReadSnapshot(bytes.NewReader(b), &recorder{})
		if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "offset ") {
			t.Errorf("%s: ReadSnapshot() = %v; want ErrCorrupt with an offset", name, err)
		}
	}
	var intact bytes.Buffer
	if err := largeSnapshot(3).Encode(&intact); err != nil {
		t.Fatal(err)
	}
	errRejected := errors.New("rejected")
	if _, err := ReadSnapshot(bytes.NewReader(intact.Bytes()), rejectingVisitor{errRejected}); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "rejected") {
		t.Error(err)
	}
	if _, err := ReadSnapshot(bytes.NewReader(append(intact.Bytes(), make([]byte, 50)...)), &recorder{}); !errors.Is(err, ErrCorrupt) {
		t.Errorf("trailing bytes: %v", err)
	}
	if err := largeSnapshot(3).Encode(&limitedWriter{200 << 10}); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a full disk: %v", err)
	}
}

type rejectingVisitor struct{ err error }

func (rejectingVisitor) Session(jute.SessionID, int32)       {}
func (rejectingVisitor) ACL(int64, []jute.ACL)               {}
func (r rejectingVisitor) Node(string, *jute.DataNode) error { return r.err }

// limitedWriter fails with ENOSPC once it has received more than left bytes.
type limitedWriter struct{ left int }

func (l *limitedWriter) Write(p []byte) (int, error) {
	if l.left -= len(p); l.left < 0 {
		return 0, syscall.ENOSPC
	}
	return len(p), nil
}

// Damaged snapshots are skipped as long as the logs after an older snapshot are complete.
func TestDamage_OlderSnapshots(t *testing.T) {
	base := threeLogs(t)
	flipBit := func(fsys *vfs.Mem, name string) {
		path := "/d/version-2/" + name
		b, err := vfs.ReadFile(fsys, path)
		if err == nil {
			b[len(b)/2] ^= 1
			err = vfs.WriteInPlace(fsys, path, b, true)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	fsys := base.AfterKill()
	for i, name := range []string{"snapshot.14", "snapshot.a"} {
		flipBit(fsys, name)
		var got fakeTree
		rec, err := openStore(t, fsys.AfterKill()).Recover(&got)
		if err != nil || rec.LastZxid != 30 || got != treeAfter(30) || rec.ReplayedTxns != 20+10*i || len(rec.Warnings) != i+1 {
			t.Errorf("without %s: %+v %v", name, rec, err)
		}
	}
	if err := fsys.Remove("/d/version-2/log.b"); err != nil { // as a purge would
		t.Fatal(err)
	}
	if _, err := openStore(t, fsys).Recover(new(fakeTree)); err == nil {
		t.Error("the start succeeded although transactions are missing")
	}
	fsys = base.AfterKill()
	flipBit(fsys, "snapshot.14")
	if err := fsys.Remove("/d/version-2/log.b"); err != nil {
		t.Fatal(err)
	}
	if _, err := openStore(t, fsys).Recover(new(fakeTree)); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "0xb on are missing") {
		t.Error(err)
	}
	fsys = base.AfterKill()
	for _, name := range []string{"snapshot.14", "snapshot.a", "snapshot.0"} {
		if err := fsys.Remove("/d/version-2/" + name); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := openStore(t, fsys).Recover(new(fakeTree)); err == nil || !strings.Contains(err.Error(), "snapshot.trust.empty") {
		t.Errorf("logs without a snapshot: %v", err)
	}
}

// A damaged snapshot that was restored from a backup, of the same epoch or a later one, must not be skipped.
// The transactions after it apply only to its tree, not to the tree of an older snapshot.
func TestDamage_RestoredSnapshot(t *testing.T) {
	for _, last := range []jute.Zxid{3, 5<<32 | 7} {
		fsys := vfs.NewMem()
		s := openStore(t, fsys)
		if _, err := s.Recover(new(fakeTree)); err != nil {
			t.Fatal(err)
		}
		_, _, first := s.SaveSnapshot(new(fakeTree).snapshot())
		before := errors.Join(s.Append(testTxn(1, 5), testTxn(2, 5)), s.Sync())
		path, _, restored := s.SaveSnapshot((&fakeTree{last: last}).snapshot())
		after := errors.Join(s.Append(testTxn(last+1, 5)), s.Sync())
		b, err := vfs.ReadFile(fsys, path)
		if err := errors.Join(first, before, restored, after, err); err != nil {
			t.Fatal(err)
		}
		b[len(b)/2] ^= 1
		if err := vfs.WriteInPlace(fsys, path, b, true); err != nil {
			t.Fatal(err)
		}
		if _, err := openStore(t, fsys.AfterKill()).Recover(new(fakeTree)); !errors.Is(err, ErrCorrupt) {
			t.Errorf("later transactions were applied to the tree from before the restore: %v", err)
		}
	}
}

// An I/O error is not corruption, so nothing is truncated or skipped because of it.
func TestDamage_IOErrorIsNotCorruption(t *testing.T) {
	base := threeLogs(t)
	total := vfstest.NewFaults(base.AfterKill())
	if s, err := Open(Options{FS: total, DataDir: "/d"}); err != nil {
		t.Fatal(err)
	} else if _, err := s.Recover(new(fakeTree)); err != nil {
		t.Fatal(err)
	}
	for _, op := range []vfstest.Op{vfstest.OpRead, vfstest.OpOpen, vfstest.OpStat, vfstest.OpReadDir} {
		for nth := range total.Ops() {
			fsys := base.AfterKill()
			faults := vfstest.NewFaults(fsys)
			faults.Fail(op, "", nth+1, vfstest.Fault{Err: syscall.EIO})
			s, err := Open(Options{FS: faults, DataDir: "/d"})
			if err == nil {
				_, err = s.Recover(new(fakeTree))
			}
			if err != nil && (!errors.Is(err, syscall.EIO) || errors.Is(err, ErrCorrupt)) {
				t.Errorf("a failing %s after %d good ones: starting = %v; want nil, or EIO that is not ErrCorrupt",
					op, nth, err)
			}
			var got fakeTree
			if rec, err := openStore(t, fsys.AfterKill()).Recover(&got); err != nil || rec.LastZxid != 30 || got != treeAfter(30) || len(rec.Warnings) > 0 {
				t.Fatalf("%s %d, the next start: %+v %v", op, nth, rec, err)
			}
		}
	}
}

// After TruncateTo, no start finds a later transaction. A power cut during it leaves a prefix of the history
// that reaches at least the requested zxid.
func TestTruncateTo(t *testing.T) {
	base := threeLogs(t)
	for _, zxid := range []jute.Zxid{0, 9, 10, 11, 20, 25, 29} {
		ops := vfstest.NewFaults(base.AfterKill())
		if _, err := recoverAndTruncate(ops, zxid); err != nil {
			t.Fatalf("to %v: %v", zxid, err)
		}
		for n := range ops.Ops() + 1 {
			disk := base.AfterKill()
			faults := vfstest.NewFaults(disk)
			if n < ops.Ops() {
				faults.HaltAfter(n)
			}
			done, err := recoverAndTruncate(faults, zxid)
			after := disk.AfterPowerLoss(uint64(n))
			var got fakeTree
			rec, rerr := openStore(t, after).Recover(&got)
			if rerr != nil {
				t.Fatalf("to %v, operation %d: %v", zxid, n, rerr)
			}
			if got != treeAfter(rec.LastZxid) || rec.LastZxid < zxid || rec.LastZxid > 30 || done && rec.LastZxid != zxid {
				t.Fatalf("to %v, operation %d (%v): %+v", zxid, n, err, rec)
			}
			for _, name := range fileNames(t, after) {
				if z, _, ok := parseName(name, snapPrefix); ok && done && z > zxid {
					t.Errorf("to %v: %s still exists", zxid, name)
				}
			}
		}
	}
	s := openStore(t, base.AfterKill())
	if _, err := s.Recover(new(fakeTree)); err != nil {
		t.Fatal(err)
	}
	if err := s.TruncateTo(31); !errors.Is(err, ErrNotFound) || s.LastLoggedZxid() != 30 {
		t.Errorf("beyond the end: %v", err)
	}
}

func fileNames(t *testing.T, fsys vfs.FS) (out []string) {
	t.Helper()
	entries, err := fsys.ReadDir("/d/version-2")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		out = append(out, filepath.Base(e.Name()))
	}
	return out
}

// recoverAndTruncate recovers, truncates and recovers again. done reports that TruncateTo succeeded.
func recoverAndTruncate(fsys vfs.FS, zxid jute.Zxid) (done bool, err error) {
	s, err := Open(Options{FS: fsys, DataDir: "/d", PreAlloc: 8 << 10})
	if err != nil {
		return false, err
	}
	var got fakeTree
	if _, err := s.Recover(&got); err != nil {
		return false, err
	}
	if err := s.TruncateTo(zxid); err != nil {
		return false, err
	}
	rec, err := s.Recover(&got)
	if err == nil && (rec.LastZxid != zxid || got != treeAfter(zxid)) {
		err = fmt.Errorf("%+v", rec)
	}
	return true, err
}
