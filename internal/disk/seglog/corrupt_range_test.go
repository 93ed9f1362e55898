package seglog

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// readSurvivors reads a whole log like a client that skips what it cannot read. It returns the intact batches
// by base offset, and how often it met a hole or a wrong checksum.
func readSurvivors(l *Log) (good map[batch.Offset][]byte, bad int, err error) {
	good = map[batch.Offset][]byte{}
	for at := l.LocalStart(); at < l.EndOffset(); {
		s, err := l.Read(at, l.EndOffset(), 1<<20, true)
		if hole, ok := errors.AsType[*HoleError](err); ok {
			if hole.First > at || hole.Next <= at {
				return good, bad, fmt.Errorf("reading at %d: %w", at, err)
			}
			bad, at = bad+1, hole.Next
			continue
		}
		if err != nil {
			return good, bad, err
		}
		b, err := s.AppendTo(nil)
		s.Release()
		if err != nil || len(b) == 0 {
			return good, bad, fmt.Errorf("%d bytes at %d: %w", len(b), at, err)
		}
		for rest := b; len(rest) > 0; {
			var v batch.View
			if v, rest, err = batch.Next(rest); err != nil { // The client tries the next offset.
				at++
				break
			}
			if batch.Verify(v) != nil {
				bad++
				at++
				break
			}
			good[v.BaseOffset()] = v
			at = v.LastOffset() + 1
		}
	}
	return good, bad, nil
}

// checkOnlyBatchLost checks that the log has all batches of want at their offsets, except possibly the one at
// offset damaged, and that it ends where want does.
func checkOnlyBatchLost(l *Log, want []byte, damaged batch.Offset) error {
	good, _, err := readSurvivors(l)
	if err != nil {
		return err
	}
	n := 0
	for rest := want; len(rest) > 0; {
		var v batch.View
		v, rest, _ = batch.Next(rest)
		got := good[v.BaseOffset()]
		if got == nil && v.BaseOffset() != damaged {
			return fmt.Errorf("the batch at offset %d is lost", v.BaseOffset())
		}
		if got != nil && !bytes.Equal(got, v) {
			return fmt.Errorf("the batch at offset %d has changed", v.BaseOffset())
		}
		if got != nil {
			n++
		}
		if len(rest) == 0 && l.EndOffset() != v.LastOffset()+1 {
			return fmt.Errorf("the log ends at %d, want %d", l.EndOffset(), v.LastOffset()+1)
		}
	}
	if n != len(good) {
		return fmt.Errorf("%d batches too many", len(good)-n)
	}
	return nil
}

// disksWithoutPowerLoss returns disks with the same log of 40 batches, after a clean shutdown and after kills
// at several points.
func disksWithoutPowerLoss(t *testing.T) (all map[string]*vfs.Mem, want []byte) {
	t.Helper()
	clean, want := diskWithLog(t, true)
	never, _ := diskWithLog(t, false)
	all = map[string]*vfs.Mem{"stopped": clean, "killed before a checkpoint": never}
	for name, at := range map[string]int{"killed at a checkpoint": 40, "killed after a checkpoint": 25} {
		m := vfs.NewMem()
		d := openDir(t, m)
		l := openLog(t, d)
		appendBatches(t, l, at)
		if err := d.Checkpoint(1); err != nil {
			t.Fatal(err)
		}
		appendBatches(t, l, 40-at)
		all[name] = m.AfterKill()
	}
	return all, want
}

// A reader that meets damage in an open log gets the file and the position, and can continue after it.
func TestDamageFoundByAReader(t *testing.T) {
	t.Parallel()
	m, want := diskWithLog(t, true)
	d := openDir(t, m)
	l := openLog(t, d)
	readAll(t, l)
	name := l.segments()[0].filePath(logdir.SuffixLog)
	raw, err := vfs.ReadFile(m, name)
	if err != nil {
		t.Fatal(err)
	}
	pos := batchPositions(t, raw)[2]
	f, err := m.OpenFile(name, 2, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(make([]byte, 70), int64(pos)); err != nil { // This zeroes the header and a little more.
		t.Fatal(err)
	}
	_, err = l.Read(7, l.EndOffset(), 1<<20, true)
	var hole *HoleError
	if !errors.As(err, &hole) || !errors.Is(err, ErrCorrupt) || hole.File != name || hole.Pos != int64(pos) ||
		hole.First != 6 || hole.Next != 9 {
		t.Fatal(err)
	}
	if s, err := l.Read(3, l.EndOffset(), 1<<20, true); err != nil || s.Len() != pos-batchPositions(t, raw)[1] {
		t.Fatalf("Read() before the hole = %d bytes, %v; want all bytes up to the hole", s.Len(), err)
	}
	if err := checkOnlyBatchLost(l, want, 6); err != nil {
		t.Fatal(err)
	}
	if err := l.TruncateTo(3); err != nil {
		t.Fatal(err)
	}
	appendBatches(t, l, 3)
	if got := len(batchPositions(t, readAll(t, l))); got != 4 {
		t.Fatalf("the log has %d batches; want 4", got)
	}
}

// If no single damaged field explains the order of the batches, the log refuses to open and does not guess.
func TestReorderedBatchesKeepTheLogClosed(t *testing.T) {
	t.Parallel()
	m, _ := diskWithLog(t, false)
	m = m.AfterKill()
	name, raw := readLogFile(t, m, 0)
	at := batchPositions(t, raw)
	var mixed []byte // intact batches in the wrong order
	for _, i := range []int{0, 3, 1, 2} {
		mixed = append(mixed, raw[at[i]:at[i+1]]...)
	}
	mixed = append(mixed, raw[at[4]:]...)
	if err := vfs.WriteInPlace(m, name, mixed, true); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		_, err := openDir(t, m.AfterKill()).Open(Spec{Topic: "t", ID: testID, Config: testConfig()})
		if !errors.Is(err, ErrCorrupt) || !bytes.Contains([]byte(err.Error()), []byte(name)) {
			t.Fatal(err)
		}
	}
}
