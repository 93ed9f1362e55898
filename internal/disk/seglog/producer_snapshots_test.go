package seglog

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
)

// removalHook calls before, if it is set, in front of each removal of a file.
type removalHook struct {
	vfs.FS
	before func()
}

func (h *removalHook) Remove(name string) error {
	if h.before != nil {
		h.before()
	}
	return h.FS.Remove(name)
}

func appendAndSnapshot(t *testing.T, l *Log) batch.Offset {
	t.Helper()
	appendBatches(t, l, 1)
	noErrors(t, l.WriteProducerSnapshot(l.EndOffset(), batch.AppendProducers(nil, nil)))
	return l.EndOffset()
}

func TestAppendsContinueWhileASupersededSnapshotIsRemoved(t *testing.T) {
	t.Parallel()
	fsys := &removalHook{FS: vfs.NewMem()}
	l := openLog(t, openDir(t, fsys))
	appendAndSnapshot(t, l)
	want := []batch.Offset{appendAndSnapshot(t, l)}
	fsys.before = func() {
		fsys.before = nil
		want = append(want, appendAndSnapshot(t, l))
	}
	noErrors(t, l.RemoveSupersededSnapshots(want[0]))
	if len(want) != 2 || !slices.Equal(l.snapshots.offsets, want) {
		t.Fatalf("snapshots at %v, want %v", l.snapshots.offsets, want)
	}
}

func TestASnapshotThatWasNotWrittenSupersedesNone(t *testing.T) {
	t.Parallel()
	l := openLog(t, openDir(t, vfs.NewMem()))
	only := appendAndSnapshot(t, l)
	appendBatches(t, l, 1)
	noErrors(t, l.RemoveSupersededSnapshots(l.EndOffset()))
	if o, _, err := l.LatestProducerSnapshot(l.EndOffset()); err != nil || o != only {
		t.Fatalf("LatestProducerSnapshot() = %d, %v; want %d", o, err, only)
	}
}

func TestACheckpointSyncsTheSnapshotOfARollWithoutDelayingFlushes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk, release := vfs.NewMem(), make(chan struct{})
		faults := vfstest.NewFaults(disk)
		l := openLog(t, openDir(t, faults))
		appendBatches(t, l, 1)
		faults.Fail(vfstest.OpSync, ".snapshot", 1, vfstest.Fault{Until: release})
		noErrors(t, l.Roll(1), l.AwaitSync())
		done := make(chan error)
		go func() { done <- l.dir.Checkpoint(1_000_000) }()
		synctest.Wait()
		appendBatches(t, l, 1)
		noErrors(t, l.AwaitSync())
		close(release)
		noErrors(t, <-done)
		for seed := range uint64(8) {
			if at, _, err := openLog(t, openDir(t, disk.AfterPowerLoss(seed))).LatestProducerSnapshot(3); at != 3 {
				t.Errorf("seed %d: LatestProducerSnapshot(3) = %d, %v; want 3", seed, at, err)
			}
		}
	})
}
