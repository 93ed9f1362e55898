package seglog

import (
	"math/rand/v2"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

func openPartitions(t *testing.T, d *Dir, n int) []*Log {
	t.Helper()
	logs := make([]*Log, n)
	for i := range logs {
		var err error
		logs[i], err = d.Open(Spec{Topic: "t", ID: testID, Partition: int32(i), Config: testConfig()})
		noErrors(t, err)
	}
	return logs
}

func countDirtyEpochs(logs []*Log) (n int) {
	for _, l := range logs {
		if l.epochs.dirty {
			n++
		}
	}
	return n
}

func changeAtRandom(t *testing.T, r *rand.Rand, l *Log, e batch.Epoch) {
	t.Helper()
	inside := l.LocalStart() + batch.Offset(r.IntN(int(l.EndOffset()-l.LocalStart()+1)))
	switch r.IntN(9) {
	case 0:
		noErrors(t, l.CreateOnDisk(), l.Roll(1_000_000))
	case 1:
		noErrors(t, l.TruncateTo(inside))
	case 2:
		noErrors(t, l.TruncateFully(l.EndOffset()+5))
	case 3:
		noErrors(t, l.SetStart(inside), l.SaveEpochStart())
	case 4, 5, 6:
		for range 1 + r.IntN(5) {
			noErrors(t, l.AppendWithoutFlush(1_000_000, oneBatch(t, l.EndOffset(), 1, 1000, e)), l.AwaitSync())
		}
	}
}

func TestIdleDirectoryWritesNewEpochs(t *testing.T) {
	t.Parallel()
	d := openDir(t, vfs.NewMem())
	logs := openPartitions(t, d, 1)
	appendBatches(t, logs[0], 1)
	noErrors(t, d.Checkpoint(1_000_000))
	logs[0].AssignEpoch(77, logs[0].EndOffset())
	noErrors(t, d.Checkpoint(1_005_000))
	if countDirtyEpochs(logs) > 0 {
		t.Error("the epoch file is not written")
	}
}
