package partition

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
)

func TestARepairKeepsAnEmptiedBatchOnlyIfItBeginsALeaderEpoch(t *testing.T) {
	p := openReplica(t, ledBy(2, 2))
	must(t, p.AppendFetched(2, 0, Fetched{Records: twoRecordBatch(0, 1)}))
	emptied := func(at batch.Offset, epoch batch.Epoch) []byte {
		header := dataBatch(at, epoch, batch.Meta{ProducerID: 9, Transactional: true}, 1)[:61]
		binary.BigEndian.PutUint32(header[8:], 61-12) // the length
		binary.BigEndian.PutUint32(header[57:], 0)    // the number of records
		return header
	}
	copied := slices.Concat(emptied(2, 1), emptied(3, 2), emptied(4, 2))
	got := p.withoutObsoleteBatches(&seglog.HoleError{First: 2, Next: 5}, copied)
	if !slices.Equal(got, emptied(3, 2)) {
		t.Errorf("kept %x, want only the batch at offset 3", got)
	}
}
