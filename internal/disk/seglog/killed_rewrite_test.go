package seglog

import (
	"bytes"
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/logdir"
)

// Once a restart has shown a repaired batch, a power loss must not bring the damage back.
func TestSpliceSurvivesKillAndPowerLoss(t *testing.T) {
	t.Parallel()
	for n, finished := 0, false; !finished; n++ {
		disk := vfs.NewMem()
		faults := vfstest.NewFaults(disk)
		d := openDir(t, faults)
		l := openLog(t, d)
		appendBatches(t, l, 60)
		noErrors(t, l.Flush(), d.saveCheckpoints())
		editFile(t, disk, segmentFile(0), func(b []byte) []byte { b[bytes.Index(b, []byte("value 7"))]++; return b })
		hole := scrubAll(t, l)[0]
		faults.HaltAfter(n)
		_, err := l.Splice(hole, oneBatch(t, 6, 3, 1020, 0))
		finished = err == nil
		noErrors(t, d.Abandon())

		d = openDir(t, disk)
		if len(scrubAll(t, openLog(t, d))) > 0 {
			continue
		}
		noErrors(t, d.Close(1))
		l = openLog(t, openDir(t, disk.AfterPowerLoss(0)))
		known := len(l.Holes())
		if holes := scrubAll(t, l); len(holes) > 0 {
			t.Errorf("killed after %d operations: the damage is back (%d holes known at startup): %v", n, known, holes)
		}
	}
}

func TestDamagedSwapDoesNotDeleteTheActiveSegment(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	d := openDir(t, disk)
	l := openLog(t, d)
	appendBatches(t, l, 60)
	want, swap := readAll(t, l), segmentFile(0)+logdir.SuffixSwap
	noErrors(t, d.Abandon(), vfs.WriteFile(disk, swap, oneBatch(t, 1<<20, 1, 1000, 0)))

	d = openDir(t, disk)
	if _, err := d.Open(l.spec); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("got %v, want ErrCorrupt", err)
	}
	noErrors(t, disk.Remove(swap))
	if got := readAll(t, openLog(t, d)); !bytes.Equal(got, want) {
		t.Errorf("%d of %d bytes are left", len(got), len(want))
	}
}
