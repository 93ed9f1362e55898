//go:build long

package seglog

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// Without a power loss, one flipped bit in a batch costs at most that batch. All others keep their offsets,
// and the log takes appends. The leader epoch is left out, because no checksum covers it. A base offset can
// only be compared with its neighbours, so it is flipped only if recovery reads the whole log.
func TestFlippedBitCostsOneBatch(t *testing.T) {
	t.Parallel()
	all, want := disksWithoutPowerLoss(t)
	for shutdown, image := range all {
		bases := segmentBases(t, image)
		for k, base := range bases {
			name, raw := readLogFile(t, image, base)
			at := batchPositions(t, raw)
			for i, pos := range at {
				last := k == len(bases)-1 && i == len(at)-1
				for _, byteInBatch := range []int{0, 3, 6, 7, 8, 9, 11, 16, 17, 21, 23, 26, 30, 40, 45, 60, 61, 70} {
					if byteInBatch < 8 && (last || shutdown != "killed before a checkpoint") {
						continue
					}
					m := image.AfterKill()
					b := bytes.Clone(raw)
					b[pos+byteInBatch] ^= 1 << (pos % 8)
					if err := vfs.WriteInPlace(m, name, b, true); err != nil {
						t.Fatal(err)
					}
					if err := checkSurvivesDamage(t, m, want, batch.View(raw[pos:]).BaseOffset()); err != nil {
						t.Fatalf("%s: byte %d of the batch at %d of %s: %v", shutdown, byteInBatch, pos, name, err)
					}
				}
			}
		}
	}
}

// checkSurvivesDamage checks that only the damaged batch is lost, also after an append and two restarts.
func checkSurvivesDamage(t *testing.T, m *vfs.Mem, want []byte, damaged batch.Offset) error {
	d := openDir(t, m)
	l := openLog(t, d)
	if err := checkOnlyBatchLost(l, want, damaged); err != nil {
		return err
	}
	end := l.EndOffset()
	more := oneBatch(t, end, 2, 9000, 9)
	if err := l.Append(1_000_000, more); err != nil {
		return err
	}
	if err := d.Close(1); err != nil {
		return err
	}
	for range 2 { // The second round follows a kill.
		d = openDir(t, m)
		l = openLog(t, d)
		if err := checkOnlyBatchLost(l, append(bytes.Clone(want), more...), damaged); err != nil {
			return fmt.Errorf("opened again: %w", err)
		}
		if err := d.Abandon(); err != nil {
			return err
		}
		m = m.AfterKill()
	}
	return nil
}
