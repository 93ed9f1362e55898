package partition

import (
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

var threeEpochs = []seglog.EpochEntry{{Epoch: 1, Start: 0}, {Epoch: 3, Start: 3}, {Epoch: 4, Start: 6}}

// closedLogOfThreeEpochs has three batches of equal size in each of threeEpochs.
func closedLogOfThreeEpochs(t *testing.T) *vfs.Mem {
	disk := vfs.NewMem()
	p := mustStart(t, disk)
	for o := range batch.Offset(9) {
		p.fetch(t, plainBatch(o, threeEpochs[o/3].Epoch))
	}
	must(t, p.dir.Close(1))
	return disk
}

func flipBit(t *testing.T, disk vfs.FS, batchNumber, pos, bit int) {
	raw, err := vfs.ReadFile(disk, firstSegment)
	must(t, err)
	pos += batchNumber * len(plainBatch(0, 1))
	overwrite(t, disk, pos, []byte{raw[pos] ^ 1<<bit})
}

func TestADamagedHeaderChangesNoEpoch(t *testing.T) {
	for n := range 8 { // The last batch is in the next segment.
		for bit := range 17 * 8 {
			if bit/8 >= 12 && bit/8 < 16 { // Skip the epoch; test the base offset, length and magic byte.
				continue
			}
			for _, hasFile := range []bool{true, false} {
				disk := closedLogOfThreeEpochs(t)
				flipBit(t, disk, n, bit/8, bit%8)
				if !hasFile {
					must(t, disk.Remove(epochFile))
				}
				got, err := mustStart(t, disk).Log().Epochs()
				late := slices.Clone(threeEpochs) // Without the file, nothing tells the epoch of an unreadable batch.
				if !hasFile && n%3 == 0 {
					late[n/3].Start++
				}
				if !slices.Equal(got, threeEpochs) && !slices.Equal(got, late) {
					t.Errorf("batch %d, byte %d, bit %d, file %t: Epochs() = %v, %v; want %v or %v",
						n, bit/8, bit%8, hasFile, got, err, threeEpochs, late)
				}
			}
		}
	}
}
