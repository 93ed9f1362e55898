package partition

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// Deleting all index files is a common remedy after a crash. The aborts of the active segment survive it.
func TestAbortsSurviveIndexesDeletedAfterACrash(t *testing.T) {
	disk := vfs.NewMem()
	p, err := startProcess(disk, io.Discard)
	must(t, err)
	aborted := dataBatch(0, 0, batch.Meta{ProducerID: 1, Transactional: true}, 1)
	must(t, p.follower().AppendFetched(0, Fetched{Records: append(aborted, markerBatch(1, 0, 1, false)...)}))
	p.snapshotProducers(p.Log(), false)
	must(t, p.dir.Checkpoint(1))
	for name, left := range map[string]*vfs.Mem{"kill": disk.AfterKill(), "power loss": disk.AfterPowerLoss(1)} {
		entries, err := left.ReadDir("/data/t-0")
		for _, e := range entries {
			if strings.HasSuffix(e.Name(), "index") {
				err = errors.Join(err, left.Remove("/data/t-0/"+e.Name()))
			}
		}
		must(t, err)
		p, err := startProcess(left, io.Discard)
		must(t, err)
		must(t, p.LoadProducers())
		if got, err := p.Log().Aborted(0, 2); len(got) != 1 {
			t.Errorf("after a %s, Aborted() = %v, %v; want one transaction", name, got, err)
		}
	}
}
