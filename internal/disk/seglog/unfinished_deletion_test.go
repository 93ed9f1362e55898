package seglog

import (
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/logdir"
)

func TestSavedStartHidesTheSegmentsOfAnUnfinishedDeletion(t *testing.T) {
	t.Parallel()
	fsys := vfs.NewMem()
	l := openLog(t, openDir(t, fsys))
	appendBatches(t, l, 3)
	noErrors(t, l.Roll(2000))
	older := l.EndOffset()
	appendBatches(t, l, 3)
	noErrors(t, l.Roll(2000))
	start := l.EndOffset()
	noErrors(t, l.SyncBeforeRemoval(start))

	_, err := l.BeginDeletion(start)
	noErrors(t, err, l.SaveStart(), l.RemoveSupersededSnapshots(start))
	appendBatches(t, l, 3)
	if !l.HasProducerSnapshot(older) {
		t.Error("the snapshot of a segment that can return was removed")
	}
	for seed := range uint64(30) {
		recovered := openLog(t, openDir(t, fsys.AfterPowerLoss(seed)))
		readAll(t, recovered)
		if got := recovered.LocalStart(); got != start {
			t.Errorf("seed %d: the log starts at %d, want %d", seed, got, start)
		}
	}

	noErrors(t, l.FinishDeletion())
	if l.HasProducerSnapshot(older) || l.needsStartEntry(start, l.FirstSegmentBase()) {
		t.Error("the finished deletion has left a snapshot or a checkpoint entry")
	}
}

// beginDeletingAll returns a log with one empty segment and an unfinished deletion.
func beginDeletingAll(t *testing.T, fsys vfs.FS) *Log {
	l := openLog(t, openDir(t, fsys))
	appendBatches(t, l, 3)
	noErrors(t, l.Roll(2000), l.SyncBeforeRemoval(l.EndOffset()))
	_, err := l.BeginDeletion(l.EndOffset())
	noErrors(t, err)
	return l
}

func TestFinishDeletionKeepsTheSnapshotThatAFailedResetLeft(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem()
	faults := vfstest.NewFaults(mem)
	l := beginDeletingAll(t, faults)
	first := l.FirstSegmentBase()
	appendBatches(t, l, 3)
	faults.Fail(vfstest.OpRemove, logdir.SuffixTimeIndex, 1, vfstest.Fault{Err: syscall.EIO})
	if l.TruncateFully(100) == nil {
		t.Fatal("setup: the reset has succeeded")
	}
	noErrors(t, l.FinishDeletion())
	recovered := openLog(t, openDir(t, mem.AfterKill()))
	if recovered.FirstSegmentBase() == first && !recovered.HasProducerSnapshot(first) {
		t.Error("the first segment has outlived its producer snapshot")
	}
}
