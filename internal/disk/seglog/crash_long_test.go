//go:build long

package seglog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
)

// crashHistory records what a test did to a log before a crash: which batches may have survived, and which
// must have.
type crashHistory struct {
	t        testing.TB
	versions [][][]byte   // the batches of each version of the log; a truncation starts a new version
	durable  batch.Offset // All batches before this offset must survive.
	start    batch.Offset // the start offset after retention
}

func (h *crashHistory) current() [][]byte { return h.versions[len(h.versions)-1] }

func (h *crashHistory) append(l *Log, n int, e batch.Epoch) error {
	o := l.EndOffset()
	b := oneBatch(h.t, o, n, 1000+int64(o), e)
	cur := len(h.versions) - 1
	h.versions[cur] = append(h.versions[cur], b) // A failed append may survive too.
	return l.Append(1_000_000, b)
}

func (h *crashHistory) recordDurable(l *Log) { h.durable = l.RecoveryPoint() }

func (h *crashHistory) truncate(l *Log, o batch.Offset) error {
	h.durable = min(h.durable, o)
	var kept [][]byte
	for _, b := range h.current() {
		if batch.View(b).LastOffset() < o {
			kept = append(kept, b)
		}
	}
	h.versions = append(h.versions, kept)
	return l.TruncateTo(o)
}

// run performs a fixed sequence of operations on a log, and stops at the first error.
func (h *crashHistory) run(fsys vfs.FS) (err error) {
	d, err := OpenDir(fsys, "/data", quietOptions)
	if err != nil {
		return err
	}
	c := testConfig()
	c.RetentionBytes = 5000
	l, err := d.Open(Spec{Topic: "t", ID: testID, Config: c})
	if err != nil {
		return err
	}
	steps := []func() error{
		func() error { return h.appendSome(l, 12, 0) },
		func() error { return l.Flush() },
		func() error { h.recordDurable(l); return h.appendSome(l, 20, 1) },
		func() error { return d.Checkpoint(1) },
		func() error { h.recordDurable(l); return h.appendSome(l, 9, 2) },
		func() error { return h.truncate(l, l.EndOffset()-14) },
		func() error { return h.appendSome(l, 15, 4) },
		func() error { return d.Checkpoint(2) },
		func() error { h.recordDurable(l); return h.appendSome(l, 20, 5) },
		func() error { _, err := l.ApplyRetention(1, l.EndOffset()); h.start = l.LocalStart(); return err },
		func() error { return d.Checkpoint(2_000_000) },
		func() error { h.recordDurable(l); return h.appendSome(l, 5, 5) },
		func() error { return h.truncate(l, l.EndOffset()-2) },
		func() error { return h.appendSome(l, 3, 6) },
		func() error { return l.WriteProducerSnapshot(l.EndOffset(), batch.AppendProducers(nil, nil)) },
		func() error { return h.appendSome(l, 1, 6) },
		func() error { return l.WriteProducerSnapshot(l.EndOffset(), batch.AppendProducers(nil, nil)) },
		func() error { return l.RemoveSupersededSnapshots(l.EndOffset()) },
		func() error { return d.Close(3) },
		func() error { h.recordDurable(l); return nil },
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (h *crashHistory) appendSome(l *Log, n int, e batch.Epoch) error {
	for i := range n {
		if err := h.append(l, 1+i%4, e); err != nil {
			return err
		}
	}
	return nil
}

// check opens the log that a crash has left, and compares it with the history.
func (h *crashHistory) check(fsys vfs.FS) error {
	d, err := OpenDir(fsys, "/data", quietOptions)
	if err != nil {
		return err
	}
	l, err := d.Open(Spec{Topic: "t", ID: testID, Config: testConfig()})
	if err != nil {
		return err
	}
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	if l.EndOffset() < h.durable || l.LocalStart() > max(h.start, 0) && l.LocalStart() > h.durable {
		return fmt.Errorf("the log has offsets %d to %d, but was durable up to %d", l.LocalStart(), l.EndOffset(), h.durable)
	}
	got := readAll(h.t, l)
	ok := slices.ContainsFunc(h.versions, func(version [][]byte) bool {
		var all []byte
		for _, b := range version {
			if batch.View(b).LastOffset() >= l.LocalStart() {
				all = append(all, b...)
			}
		}
		return bytes.HasPrefix(all, got)
	})
	if !ok {
		return fmt.Errorf("the %d bytes from offset %d to %d are not a prefix of any version of the log", len(got), l.LocalStart(), l.EndOffset())
	}
	for rest := got; len(rest) > 0; {
		var v batch.View
		v, rest, _ = batch.Next(rest)
		if e, _ := l.EpochAt(v.BaseOffset()); e != v.LeaderEpoch() {
			return fmt.Errorf("epoch at %d is %d, want %d", v.BaseOffset(), e, v.LeaderEpoch())
		}
		at, ok, err := l.OffsetForTime(v.BaseTimestamp(), nil)
		if !ok || err != nil || at.Offset > v.BaseOffset() {
			return fmt.Errorf("time %d at %d: %v %v %w", v.BaseTimestamp(), v.BaseOffset(), at, ok, err)
		}
	}
	// The recovered log takes appends, and survives a clean restart.
	end := l.EndOffset()
	if err := l.Append(1_000_000, oneBatch(h.t, end, 2, 9000, 9)); err != nil {
		return err
	}
	if err := d.Close(4); err != nil {
		return err
	}
	d, err = OpenDir(fsys, "/data", quietOptions)
	if err != nil {
		return err
	}
	if l, err = d.Open(Spec{Topic: "t", ID: testID, Config: testConfig()}); err != nil {
		return err
	}
	if again := readAll(h.t, l); l.EndOffset() != end+2 || !bytes.HasPrefix(again, got) {
		return fmt.Errorf("after another append and a clean stop: end %d, want %d", l.EndOffset(), end+2)
	}
	return d.Abandon()
}

// A power loss after any file operation leaves a log that opens, holds a prefix of what was appended, and
// holds everything that was flushed.
func TestCrashAfterEveryOperation(t *testing.T) {
	t.Parallel()
	for n := 0; ; n++ {
		m := vfs.NewMem()
		f := vfstest.NewFaults(m)
		f.HaltAfter(n)
		h := &crashHistory{t: t, versions: make([][][]byte, 1)}
		err := h.run(f)
		if err != nil && !errors.Is(err, vfstest.ErrHalted) {
			t.Fatalf("halted at operation %d: run() = %v; want nil or ErrHalted", n, err)
		}
		for seed := range uint64(6) {
			if err := h.check(m.AfterPowerLoss(seed)); err != nil {
				t.Fatalf("crash after operation %d, seed %d: %v", n, seed, err)
			}
		}
		if err == nil {
			t.Logf("%d operations", n)
			return
		}
	}
}

// A kill after any file operation loses nothing that was appended.
func TestKillAfterEveryOperation(t *testing.T) {
	t.Parallel()
	for n := 0; ; n++ {
		m := vfs.NewMem()
		f := vfstest.NewFaults(m)
		f.HaltAfter(n)
		h := &crashHistory{t: t, versions: make([][][]byte, 1)}
		err := h.run(f)
		h.durable = 0
		if len(h.versions) == 1 && len(h.current()) > 1 {
			h.durable = batch.View(h.current()[len(h.current())-2]).LastOffset() + 1
		}
		if err := h.check(m.AfterKill()); err != nil {
			t.Fatalf("killed after operation %d: %v", n, err)
		}
		if err == nil {
			return
		}
	}
}
