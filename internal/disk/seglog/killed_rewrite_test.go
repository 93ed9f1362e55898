package seglog

import (
	"bytes"
	"errors"
	"maps"
	"testing"

	"github.com/kalda/kalda/internal/disk/survey"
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

// A startup that is killed while it discards an uncommitted swap must not commit a part of that swap.
func TestSplitSwapSurvivesKillDuringRecovery(t *testing.T) {
	t.Parallel()
	for n, finished := 0, false; !finished; n++ {
		disk := vfs.NewMem()
		faults := vfstest.NewFaults(disk)
		d := openDir(t, faults)
		l := openLog(t, d)
		noErrors(t, appendKeyed(t, l, 60, 60), l.Flush(), d.saveCheckpoints())
		want, err := latestByKey(l)
		noErrors(t, err)
		wantBytes := readAll(t, l)
		cfg := testConfig()
		cfg.SegmentBytes = 1200 // Each old segment becomes two.
		l.SetConfig(cfg)
		faults.HaltAfter(n)
		finished = compact(l, 1) == nil
		noErrors(t, d.Abandon())

		for m, opened := 0, false; !opened && m < 30; m++ {
			second := disk.AfterKill()
			faults := vfstest.NewFaults(second)
			d := openDir(t, faults)
			faults.HaltAfter(m)
			_, err := d.Open(Spec{Topic: "t", ID: testID, Config: cfg})
			opened = err == nil
			noErrors(t, d.Abandon())

			l := openLog(t, openDir(t, second))
			folder := survey.Folder(second, "/data/t-0")
			got, err := latestByKey(l)
			same := bytes.Equal(readAll(t, l), wantBytes)
			if holes := scrubAll(t, l); err != nil || !same || !maps.Equal(got, want) || len(holes) > 0 ||
				folder.Segments[0].End > folder.Segments[1].Base {
				t.Errorf("killed after %d and %d operations: %d of %d keys, same bytes %t, error %v, holes %v, segments %+v",
					n, m, len(got), len(want), same, err, holes, folder.Segments[:2])
			}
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
