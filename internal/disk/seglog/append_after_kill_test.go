//go:build long

package seglog

import (
	"bytes"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// Whatever a kill has interrupted, the batches that the next run flushes must survive a power loss.
func TestFlushAfterKillSurvivesPowerLoss(t *testing.T) {
	t.Parallel()
	appendOne := func(l *Log) error { return l.Append(1_000_000, oneBatch(t, l.EndOffset(), 3, 5000, 9)) }
	for name, c := range map[string]struct {
		batches int
		change  func(*Log) error
	}{
		"first append":    {0, appendOne},
		"roll":            {40, func(l *Log) error { return l.Roll(1_000_000) }},
		"truncation":      {40, func(l *Log) error { return l.TruncateTo(15) }},
		"full truncation": {40, func(l *Log) error { return l.TruncateFully(500) }},
		"lower start":     {40, func(l *Log) error { return l.TruncateFully(6) }},
		"retention":       {40, func(l *Log) error { _, err := l.DeleteBefore(l.EndOffset()); return err }},
		"deletion":        {40, (*Log).Delete},
	} {
		for n, finished := 0, false; !finished; n++ {
			disk := vfs.NewMem()
			faults := vfstest.NewFaults(disk)
			l := openLog(t, openDir(t, faults))
			appendBatches(t, l, c.batches)
			noErrors(t, l.Flush(), l.dir.saveCheckpoints())
			faults.HaltAfter(n)
			finished = c.change(l) == nil
			noErrors(t, l.dir.Abandon())

			l = openLog(t, openDir(t, disk))
			first := l.EndOffset()
			for range 8 {
				noErrors(t, appendOne(l))
			}
			noErrors(t, l.Flush(), l.dir.saveCheckpoints())
			for seed := range uint64(8) {
				d := openDir(t, disk.AfterPowerLoss(seed))
				id, errID := d.TopicIDOnDisk("t", 0)
				got := openLog(t, d)
				found, _, err := got.OffsetForTime(5000, new(batch.Decompressor))
				noErrors(t, errID, err)
				if id != testID || found.Offset > first || !bytes.Equal(readAll(t, got), readAll(t, l)) {
					t.Errorf("%s, killed after %d operations, seed %d: id %x, end %d of %d, lookup %d of %d",
						name, n, seed, id, got.EndOffset(), l.EndOffset(), found.Offset, first)
				}
			}
		}
	}
}

// An epoch that begins before the first segment would make the next startup look for missing segments.
func TestFullTruncationLeavesNoEpochOnDisk(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	l := openLog(t, openDir(t, disk))
	appendBatches(t, l, 40)
	noErrors(t, l.Flush(), l.epochs.writeNow(l.dir.fs, &l.folder))
	noErrors(t, l.TruncateFully(500))
	wantNoEpochOnDisk(t, l, disk.AfterPowerLoss(0))
}

// A kill can leave the old epoch file in a folder without segments, and the next run does not load that file.
func TestRepeatedFullTruncationLeavesNoEpochOnDisk(t *testing.T) {
	t.Parallel()
	for step, completed := 1, false; !completed; step++ {
		disk := vfs.NewMem()
		faults := vfstest.NewFaults(disk)
		l := openLog(t, openDir(t, faults))
		appendBatches(t, l, 10)
		noErrors(t, l.Flush(), l.epochs.writeNow(l.dir.fs, &l.folder))
		faults.HaltAfter(step)
		completed = l.TruncateFully(500) == nil

		disk = disk.AfterKill()
		l = openLog(t, openDir(t, disk))
		noErrors(t, l.TruncateFully(500))
		wantNoEpochOnDisk(t, l, disk)
	}
}

func TestFullTruncationUsesTheReserveForTheEpochFile(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	l, _ := openWithReserve(t, disk)
	noErrors(t, l.Flush(), l.epochs.writeNow(l.dir.fs, &l.folder))
	disk.SetLimit(vfs.Usage{Bytes: disk.Usage().Bytes})
	l.mu.Lock()
	err := l.clearEpochs() // A reset frees no space if it sets the segments aside.
	l.mu.Unlock()
	noErrors(t, err)
	wantNoEpochOnDisk(t, l, disk)
}

func wantNoEpochOnDisk(t *testing.T, l *Log, disk *vfs.Mem) {
	t.Helper()
	content, readErr := vfs.ReadFile(disk, l.filePath(logdir.FileEpochs))
	epochs, decodeErr := logdir.DecodeEpochs(content)
	noErrors(t, readErr, decodeErr)
	if len(epochs) > 0 {
		t.Errorf("after a full truncation, the epoch file has %v; want no entry", epochs)
	}
}
