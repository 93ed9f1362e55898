package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

func must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func dataOf(target uint64) []byte { return bytes.Repeat([]byte{byte(target)}, int(target*700%6000)) }

// commit writes one record with an entry for each target, and switches files when one is full.
func commit(w *Writer, targets ...uint64) error {
	defer w.Discard()
	for _, target := range targets {
		data := dataOf(target)
		if err := w.Add(target, int64(target)*10, len(data), func(b []byte) error { copy(b, data); return nil }); err != nil {
			return err
		}
	}
	err := w.Commit()
	if errors.Is(err, ErrFileFull) {
		w.SwitchFile()
		err = w.Commit()
	}
	return err
}

// readTargets verifies all entries, and returns their sorted targets.
func readTargets(t *testing.T, fsys vfs.FS) (targets []uint64, damage []Damage) {
	t.Helper()
	damage, err := Read(fsys, "/", func(e Entry) error {
		if e.Position != int64(e.Target)*10 || !bytes.Equal(e.Data, dataOf(e.Target)) {
			t.Errorf("the entry of target %d has position %d and %d other bytes", e.Target, e.Position, len(e.Data))
		}
		targets = append(targets, e.Target)
		return nil
	})
	must(t, err)
	slices.Sort(targets)
	return targets, damage
}

// After a power loss at any operation, the records of the last two turns are there, and a torn record is not
// reported as damage.
func TestPowerLossKeepsCommittedRecords(t *testing.T) {
	for operations := 0; ; operations++ {
		m := vfs.NewMem()
		f := vfstest.NewFaults(m)
		f.HaltAfter(operations)
		w := NewWriter(f, "/", 32<<10)
		byGeneration := map[uint64][]uint64{}
		var err error
		for target := uint64(1); target < 40 && err == nil; target += 2 {
			if err = commit(w, target, target+1); err == nil {
				byGeneration[w.generation] = append(byGeneration[w.generation], target, target+1)
			}
		}
		for seed := range uint64(8) {
			got, damage := readTargets(t, m.AfterPowerLoss(seed))
			for _, target := range slices.Concat(byGeneration[w.generation-1], byGeneration[w.generation]) {
				if !slices.Contains(got, target) || len(damage) > 0 {
					t.Fatalf("operation %d, seed %d: got %v and the damage %v, want %d", operations, seed, got, damage, target)
				}
			}
		}
		if err == nil {
			if w.generation < 3 {
				t.Fatalf("only %d turns", w.generation+1)
			}
			return
		}
	}
}

func TestDamageIsReportedAndLaterRecordsAreRead(t *testing.T) {
	for _, c := range []struct {
		flipAt   int64
		want     []uint64
		reported bool
	}{{2, []uint64{2, 3}, true}, {vfs.BlockSize + 100, []uint64{1, 3}, true}, {2*vfs.BlockSize + 13, []uint64{1, 2}, false}} {
		m := vfs.NewMem()
		w := NewWriter(m, "/", 1<<20)
		must(t, commit(w, 1), commit(w, 2), commit(w, 3))
		path := "/" + fileName(0, w.salt)
		b, err := vfs.ReadFile(m, path)
		must(t, err)
		b[c.flipAt] ^= 1
		must(t, vfs.WriteFile(m, path, b))
		got, damage := readTargets(t, m)
		want := []Damage{{path, c.flipAt / vfs.BlockSize * vfs.BlockSize}}
		if !slices.Equal(got, c.want) || slices.Equal(damage, want) != c.reported || !c.reported && damage != nil {
			t.Errorf("a bit flipped at %d: got %v and the damage %v, want %v", c.flipAt, got, damage, c.want)
		}
	}
}

// The second block of a large record stays in the file when a later turn has overwritten only the first.
func TestDataThatImitatesARecordIsNotRead(t *testing.T) {
	m := vfs.NewMem()
	w := NewWriter(m, "/", 1<<20)
	w.salt |= 1 // The imitation guesses 0.
	imitation := make([]byte, recordHeaderSize+1)
	sealRecord(imitation, 2, 0)
	data := append(make([]byte, vfs.BlockSize-recordHeaderSize-entryHeaderSize), imitation...)
	must(t, w.Add(0, 0, len(data), func(b []byte) error { copy(b, data); return nil }), w.Commit())
	w.SwitchFile()
	w.SwitchFile()
	must(t, commit(w, 1))
	if got, damage := readTargets(t, m); !slices.Equal(got, []uint64{1}) || damage != nil {
		t.Fatalf("got %v and the damage %v", got, damage)
	}
}

func TestFullDiskFailsOnlyItsOwnRecord(t *testing.T) {
	for nth := 1; nth <= 3; nth++ {
		m := vfs.NewMem()
		f := vfstest.NewFaults(m)
		f.Fail(vfstest.OpWrite, "", nth, vfstest.Fault{Err: syscall.ENOSPC, Short: 100})
		w := NewWriter(f, "/", 1<<20)
		var want []uint64
		for target := range uint64(4) {
			if commit(w, target) == nil {
				want = append(want, target)
			}
		}
		if got, damage := readTargets(t, m.AfterPowerLoss(0)); len(want) != 3 || !slices.Equal(got, want) || damage != nil {
			t.Errorf("write %d fails: got %v and the damage %v, want %v", nth, got, damage, want)
		}
	}
}

func TestLargestRecordOnARealDisk(t *testing.T) {
	dir := t.TempDir()
	w := NewWriter(vfs.OS(), dir, 4<<20)
	fill := func(b []byte) error { b[len(b)-1] = 7; return nil }
	must(t, w.Add(1, 0, 1, fill))
	count := 1
	for ; !w.RecordFull(); count++ {
		must(t, w.Add(1, 0, MaxEntryBytes, fill))
	}
	must(t, w.Commit())
	w.Close()
	_, err := Read(vfs.OS(), dir, func(e Entry) error { count -= int(e.Data[len(e.Data)-1]) / 7; return nil })
	must(t, err, Remove(vfs.OS(), dir))
	if left, err := Files(vfs.OS(), dir); count != 0 || left != nil || err != nil {
		t.Fatalf("%d entries are missing; after Remove: %q, %v", count, left, err)
	}
}

func TestUnknownVersionIsRefused(t *testing.T) {
	record := make([]byte, recordHeaderSize)
	sealRecord(record, 0, 0)
	binary.BigEndian.PutUint32(record[8:], version+1)
	binary.BigEndian.PutUint32(record[4:], crc32.Checksum(record[8:], castagnoli))
	m := vfs.NewMem()
	must(t, vfs.WriteFile(m, fileName(1, 0), record))
	if _, err := Read(m, "/", nil); err == nil || !strings.Contains(err.Error(), "format version 2") {
		t.Fatalf("got %v", err)
	}
}

func FuzzRead(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x01x"), []byte("KJNL"))
	f.Fuzz(func(t *testing.T, entries, otherFile []byte) {
		record := append(make([]byte, recordHeaderSize), entries...)
		sealRecord(record, 1, 0)
		m := vfs.NewMem()
		must(t, vfs.WriteFile(m, fileName(0, 0), record), vfs.WriteFile(m, fileName(1, 0), otherFile))
		size := 0
		_, _ = Read(m, "/", func(e Entry) error {
			if size += entryHeaderSize + len(e.Data); e.Position < 0 || size > len(entries)+len(otherFile) {
				t.Fatalf("an entry at position %d, and %d bytes in all", e.Position, size)
			}
			return nil
		})
	})
}
