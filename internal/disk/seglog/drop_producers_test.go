package seglog

import (
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

func TestDropProducersSurvivesAPowerCut(t *testing.T) {
	m := vfs.NewMem()
	l := openLog(t, openDir(t, m))
	appendBatches(t, l, 4)
	end := l.EndOffset()
	noErrors(t, l.PutProducers(end, batch.AppendProducers(nil, nil)), l.Secure(end), l.DropProducers())
	if at, _, err := openLog(t, openDir(t, m.Crash(1))).LatestProducers(end); at != NoOffset || err != nil {
		t.Errorf("a snapshot is left at offset %d, %v", at, err)
	}
}
