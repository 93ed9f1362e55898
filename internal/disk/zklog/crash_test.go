//go:build long

package zklog

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/jute"
)

// workload is a fixed sequence of appends, syncs, rolls, snapshots and a purge. sent is the last zxid that it
// tried to append, and acked the last that it synced.
type workload struct {
	tree        fakeTree
	acked, sent jute.Zxid
	killed      bool // The run ends without Close, so its last batch is not synced.
}

func (l *workload) run(fsys vfs.FS) error {
	s, err := Open(Options{FS: fsys, DataDir: "/d", PreAlloc: 8 << 10})
	if err != nil {
		return err
	}
	if !l.killed {
		defer s.Close()
	}
	rec, err := s.Recover(&l.tree)
	if err != nil {
		return err
	}
	if rec.Empty {
		if _, _, err := s.SaveSnapshot(l.tree.snapshot()); err != nil {
			return err
		}
	}
	for round := range 14 {
		var batch [][]byte
		for i := range 1 + round%3 {
			l.sent++
			batch = append(batch, testTxn(l.sent, 10+round*37%500+i*200))
		}
		if err := s.Append(batch...); err != nil {
			return err
		}
		if round%4 == 1 {
			continue // This batch is synced together with the next one.
		}
		if err := s.Sync(); err != nil {
			return err
		}
		l.acked = l.sent
		if err := l.maintain(s, round); err != nil {
			return err
		}
	}
	return nil
}

// maintain applies the synced transactions and, in some rounds, rolls the log, saves a snapshot or purges.
func (l *workload) maintain(s *Store, round int) error {
	for l.tree.last < l.acked {
		l.tree.apply(l.tree.last + 1)
	}
	if round%3 == 2 {
		if err := s.Roll(); err != nil {
			return err
		}
		if _, _, err := s.SaveSnapshot(l.tree.snapshot()); err != nil {
			return err
		}
	}
	if round == 11 {
		if _, err := s.Purge(3); err != nil {
			return err
		}
	}
	return nil
}

// Whichever unsynced writes a power cut loses, a start recovers every synced transaction in order, and so
// does the start after that.
func TestPowerCutAtEveryOperation(t *testing.T) {
	total := vfstest.NewFaults(vfs.NewMem())
	if err := new(workload).run(total); err != nil {
		t.Fatal(err)
	}
	for n := range total.Ops() {
		for seed := range uint64(6) {
			mem := vfs.NewMem()
			faults := vfstest.NewFaults(mem)
			faults.HaltAfter(n)
			l := &workload{}
			_ = l.run(faults)
			disk := mem.AfterPowerLoss(seed)
			for again := range 2 {
				var got fakeTree
				last, err := recoverAndAppend(disk, &got)
				if err != nil {
					t.Fatalf("operation %d, seed %d, start %d: acked %v: %v", n, seed, again, l.acked, err)
				}
				if last < l.acked || last > l.sent+jute.Zxid(again) || got != treeAfter(last) {
					t.Fatalf("operation %d, seed %d, start %d: got %v of %v..%v", n, seed, again, last, l.acked, l.sent)
				}
				disk, l.acked = disk.AfterPowerLoss(seed+1), last
			}
		}
	}
}

// If any one byte is changed, either the start is refused or no synced transaction is lost.
func TestOneByteFlipped(t *testing.T) {
	for _, kill := range []bool{false, true} {
		base := vfs.NewMem()
		l := &workload{killed: kill}
		if err := l.run(base); err != nil {
			t.Fatal(err)
		}
		if covered := syncMarkerCoversAll(t, base); covered == kill || kill && l.acked == l.sent {
			t.Fatalf("killed %v: the sync marker covers all records: %v; acked %v of %v", kill, covered, l.acked, l.sent)
		}
		entries, err := base.ReadDir("/d/version-2")
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			if e.Name() != lockName {
				checkFlippedBytes(t, base, e.Name(), l)
			}
		}
	}
}

// syncMarkerCoversAll reports whether the sync marker of the newest log counts all its records as synced.
func syncMarkerCoversAll(t *testing.T, fsys vfs.FS) bool {
	t.Helper()
	files, err := listFiles(fsys, "/d/version-2", logPrefix)
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	w, err := openBufferedFile(fsys, files[len(files)-1].path)
	if err != nil {
		t.Fatal(err)
	}
	defer w.f.Close()
	data, err := w.dataEnd(0)
	if err != nil {
		t.Fatal(err)
	}
	synced, ok, err := w.findSyncMarker(data)
	if err != nil || !ok {
		t.Fatal("no sync marker:", err)
	}
	end := int64(fileHeaderSize)
	for {
		b, err := w.readRecord(end)
		if err != nil {
			t.Fatal(err)
		}
		if b == nil {
			return synced == end
		}
		end += recordSize(b)
	}
}

func checkFlippedBytes(t *testing.T, base *vfs.Mem, name string, l *workload) {
	t.Helper()
	path := "/d/version-2/" + name
	intact, err := vfs.ReadFile(base, path)
	if err != nil {
		t.Fatal(err)
	}
	for offset := range intact {
		if offset > 60 && offset%3 != 0 {
			continue // Record lengths vary, so every byte of every field is still hit in some record.
		}
		if offset > 40 && offset < len(intact)-40 && allZero(intact[offset-40:offset+40]) {
			continue // The middle of the preallocated zeros is no different from their edges.
		}
		for _, mask := range []byte{1 << (offset % 8), intact[offset]} {
			if mask == 0 {
				continue
			}
			disk := base.AfterPowerLoss(1)
			b := slices.Clone(intact)
			b[offset] ^= mask
			if err := vfs.WriteInPlace(disk, path, b, true); err != nil {
				t.Fatal(err)
			}
			var got fakeTree
			s := openStore(t, disk)
			rec, err := s.Recover(&got)
			switch {
			case errors.Is(err, ErrCorrupt):
				if !strings.Contains(err.Error(), name) || !strings.Contains(err.Error(), "offset") {
					t.Fatalf("%s, byte %d: %v", name, offset, err)
				}
			case err != nil:
				t.Fatalf("%s, byte %d: %v", name, offset, err)
			case got != treeAfter(rec.LastZxid) || rec.LastZxid < l.acked:
				t.Fatalf("%s, byte %d ^ %#x: %v instead of %v: %v", name, offset, mask, rec.LastZxid, l.acked, rec.Warnings)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}
