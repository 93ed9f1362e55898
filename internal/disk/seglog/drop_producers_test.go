package seglog

import (
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

func TestDropProducersSurvivesAPowerCut(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	l := openLog(t, openDir(t, m))
	appendBatches(t, l, 4)
	end := l.EndOffset()
	noErrors(t, l.WriteProducerSnapshot(end, batch.AppendProducers(nil, nil)), l.SyncBeforeRemoval(end), l.DeleteProducerSnapshots())
	if at, _, err := openLog(t, openDir(t, m.AfterPowerLoss(1))).LatestProducerSnapshot(end); at != NoOffset || err != nil {
		t.Errorf("LatestProducerSnapshot() = %d, %v; want NoOffset", at, err)
	}
}
