//go:build long

package seglog

import (
	"bytes"
	"maps"
	"testing"

	"github.com/kalda/kalda/internal/disk/survey"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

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
