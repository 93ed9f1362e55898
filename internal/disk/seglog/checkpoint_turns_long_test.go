//go:build long

package seglog

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/logdir"
)

func TestManyLogsTakeTurnsInBeingFlushed(t *testing.T) {
	t.Parallel()
	d := openDir(t, vfs.NewMem())
	logs := openPartitions(t, d, 2*flushesPerCheckpoint+10)
	now := int64(1_000_000)
	// checkpoint appends to some logs, and returns how many of all logs the next checkpoint flushes.
	checkpoint := func(afterMs int64, written []*Log) (flushed int) {
		for _, l := range written {
			appendBatches(t, l, 1)
		}
		for _, l := range logs {
			if l.RecoveryPoint() < l.EndOffset() {
				flushed++
			}
		}
		now += afterMs
		noErrors(t, d.Checkpoint(now))
		for _, l := range logs {
			if l.RecoveryPoint() < l.EndOffset() {
				flushed--
			}
		}
		return flushed
	}
	for round := range 3 {
		if n := checkpoint(5000, logs); n != flushesPerCheckpoint {
			t.Errorf("round %d: Checkpoint() flushed %d logs; want %d", round, n, flushesPerCheckpoint)
		}
	}
	for _, l := range logs {
		if l.RecoveryPoint() == 0 {
			t.Fatalf("%s has had no turn in three rounds", l)
		}
	}
	if n := checkpoint(5000, nil) + checkpoint(5000, nil); n != len(logs)-flushesPerCheckpoint {
		t.Errorf("%d logs were flushed after the last append", n)
	}
	if n := checkpoint(5000, logs[:flushesPerCheckpoint]); n != flushesPerCheckpoint {
		t.Errorf("Checkpoint() flushed %d of a few written logs; want all %d", n, flushesPerCheckpoint)
	}
	if n := checkpoint(busyLogFlushMs, logs); n != len(logs) {
		t.Errorf("Checkpoint() flushed %d overdue logs; want all %d", n, len(logs))
	}
}

func TestEpochFilesTakeTurnsAfterAFailover(t *testing.T) {
	t.Parallel()
	fsys := vfs.NewMem()
	d := openDir(t, fsys)
	logs := openPartitions(t, d, 2*flushesPerCheckpoint+10)
	for i, l := range logs {
		appendBatches(t, l, 1)
		if i > 0 { // The first log has an unsynced batch, and does not wait for the others.
			noErrors(t, l.Flush())
		}
		l.AssignEpoch(77, l.EndOffset())
	}
	for round, want := range []int{1 + flushesPerCheckpoint, 1 + 2*flushesPerCheckpoint, len(logs)} {
		noErrors(t, d.Checkpoint(1_000_000+5000*int64(round)))
		written := 0
		for _, l := range logs {
			content, err := vfs.ReadFile(fsys, l.filePath(logdir.FileEpochs))
			noErrors(t, err)
			written += strings.Count(string(content), "\n77 ")
		}
		if written != want || logs[0].RecoveryPoint() != logs[0].EndOffset() {
			t.Errorf("round %d: %d files have the new epoch, want %d; the first log is synced up to %d", round,
				written, want, logs[0].RecoveryPoint())
		}
	}
}

func TestOnlyFlushesOfNewBatchesArePaced(t *testing.T) {
	t.Parallel()
	d := openDir(t, vfs.NewMem())
	logs := openPartitions(t, d, 10)
	for _, l := range logs {
		appendBatches(t, l, 1)
	}
	noErrors(t, d.Checkpoint(1_000_000))
	for _, l := range logs[:3] {
		appendBatches(t, l, 1)
	}
	for _, l := range logs[3:] {
		l.queueForCheckpoint() // as a read does
	}
	var announced int
	var pauses atomic.Int32
	noErrors(t, d.PacedCheckpoint(1_005_000, func(flushes int) func() {
		announced = flushes
		return func() { pauses.Add(1) }
	}))
	if announced != 3 || pauses.Load() != 3 {
		t.Errorf("the checkpoint announced %d flushes and paused %d times; want 3 of each", announced, pauses.Load())
	}
}

func TestACheckpointIsCrowdedLaterForATieredLog(t *testing.T) {
	t.Parallel()
	for count, want := range map[int]struct{ local, tiered bool }{
		32: {false, false}, 33: {true, false}, 500: {true, false}, 501: {true, true},
	} {
		d := openDir(t, vfs.NewMem())
		logs := openPartitions(t, d, count)
		tiered := logs[1].Config()
		tiered.Tiered = true
		logs[1].SetConfig(tiered)
		got := want
		got.local, got.tiered = !want.local, !want.tiered
		logs[0].spec.OnCheckpoint = func(_ *Log, crowded bool) { got.local = crowded }
		logs[1].spec.OnCheckpoint = func(_ *Log, crowded bool) { got.tiered = crowded }
		for _, l := range logs {
			appendBatches(t, l, 1)
		}
		noErrors(t, d.Checkpoint(1_000_000))
		if got != want {
			t.Errorf("a checkpoint of %d logs is crowded for %+v; want %+v", count, got, want)
		}
	}
}
