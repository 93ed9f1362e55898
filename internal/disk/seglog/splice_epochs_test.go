package seglog

import (
	"bytes"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

func TestSpliceRecordsTheEpochsThatBeginInTheHole(t *testing.T) {
	// The batches at offsets 0, 3 and 6 have three records each, and the second is damaged.
	for name, c := range map[string]struct {
		epochs          [3]batch.Epoch
		recovered, want []EpochEntry
	}{
		"begins late":  {[3]batch.Epoch{1, 2, 2}, []EpochEntry{{1, 0}, {2, 6}}, []EpochEntry{{1, 0}, {2, 3}}},
		"missed":       {[3]batch.Epoch{1, 2, 3}, []EpochEntry{{1, 0}, {3, 6}}, []EpochEntry{{1, 0}, {2, 3}, {3, 6}}},
		"was empty":    {[3]batch.Epoch{1, 3, 3}, []EpochEntry{{1, 0}, {2, 3}, {3, 6}}, []EpochEntry{{1, 0}, {3, 3}}},
		"none follows": {[3]batch.Epoch{1, 9, 1}, []EpochEntry{{1, 0}}, []EpochEntry{{1, 0}}},
		"one far on":   {[3]batch.Epoch{1, 2, 1}, []EpochEntry{{1, 0}, {3, 9}}, []EpochEntry{{1, 0}, {3, 9}}},
		"out of order": {[3]batch.Epoch{1, 9, 2}, []EpochEntry{{1, 0}, {2, 6}}, []EpochEntry{{1, 0}, {2, 6}}},
	} {
		m := vfs.NewMem()
		l := openLog(t, openDir(t, m))
		for i, e := range c.epochs {
			mustAppend(t, l, oneBatch(t, batch.Offset(3*i), 3, 1000, min(e, c.epochs[2])))
		}
		l.epochs.set(c.recovered)
		noErrors(t, l.Flush())
		editFile(t, m, segmentFile(0), func(b []byte) []byte { b[bytes.Index(b, []byte("value 4"))]++; return b })
		_, err := l.Splice(1, scrubAll(t, l)[0], oneBatch(t, 3, 3, 1000, c.epochs[1]))
		noErrors(t, err)
		file, err := vfs.ReadFile(m, l.file(fileEpochs))
		noErrors(t, err)
		if !slices.Equal(l.epochs.entries(), c.want) || !bytes.Equal(file, encodeEpochs(c.want)) {
			t.Errorf("%s: the epochs are %v, and the file has %q", name, l.epochs.entries(), file)
		}
	}
}
