package partition

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logindex"
)

// abortsOfFetch reads the one batch at offset o as a read_committed consumer does.
func (p process) abortsOfFetch(t *testing.T, o batch.Offset) []seglog.AbortedTxn {
	t.Helper()
	must(t, p.LoadProducers())
	s, err := p.Log().ReadForConsumer(o, o+1, 1, true)
	must(t, err)
	defer s.Release()
	aborted, err := p.AbortedIn(&s, o, o+1)
	must(t, err)
	return aborted
}

// closedLogWithAborts has one transaction that spans all segments, and many short ones. It returns the abort
// of each aborted batch.
func closedLogWithAborts(t *testing.T) (*vfs.Mem, map[batch.Offset]seglog.AbortedTxn) {
	disk := vfs.NewMem()
	p := mustStart(t, disk)
	p.fetch(t, txnBatch(0, 1, 1, 0))
	for i := range int32(30) {
		p.fetch(t, txnBatch(p.LEO(), 1, 2, i), markerBatch(p.LEO()+1, 1, 2, i%3 == 0))
	}
	p.fetch(t, markerBatch(p.LEO(), 1, 1, false))
	all, err := p.Log().Aborted(0, math.MaxInt64)
	must(t, err)
	must(t, p.dir.Close(1))
	aborts := map[batch.Offset]seglog.AbortedTxn{}
	for _, a := range all {
		aborts[a.First] = a
	}
	return disk, aborts
}

func TestLostAbortsAreRestoredFromTheBatches(t *testing.T) {
	const removed, entry = -1, logindex.TxnEntrySize
	for _, size := range []int{removed, 0, entry, entry + 5} {
		for _, running := range []bool{false, true} {
			for _, step := range []batch.Offset{1, 61, 7} { // forward, backward and scattered
				disk, want := closedLogWithAborts(t)
				var p process
				if running {
					p = mustStart(t, disk)
					must(t, p.LoadProducers())
				}
				cutTxnIndexes(t, disk, size)
				if !running {
					p = mustStart(t, disk)
				}
				for i := range p.LEO() {
					o := (i + 1) * step % p.LEO()
					got := p.abortsOfFetch(t, o)
					if a, aborted := want[o]; aborted && !slices.Contains(got, a) {
						t.Fatalf("size %d, running %t: AbortedIn() at offset %d = %v, want it to have %v",
							size, running, o, got, a)
					}
				}
				stored, err := mustStart(t, disk.AfterPowerLoss(1)).Log().Aborted(0, math.MaxInt64)
				if len(stored) != len(want) {
					t.Fatalf("Aborted() after a power loss has %d aborts, %v; want %d", len(stored), err, len(want))
				}
			}
		}
	}
}

// cutTxnIndexes shortens all transaction indexes, or removes them if size is negative.
func cutTxnIndexes(t *testing.T, disk *vfs.Mem, size int) {
	entries, err := disk.ReadDir("/data/t-0")
	must(t, err)
	for _, e := range entries {
		name := "/data/t-0/" + e.Name()
		if !strings.HasSuffix(name, ".txnindex") {
			continue
		}
		content, err := vfs.ReadFile(disk, name)
		must(t, err)
		must(t, disk.Remove(name))
		if size >= 0 {
			must(t, vfs.WriteFile(disk, name, content[:min(size, len(content))]))
		}
	}
}

func TestVerifyingAbortsReadsOnlyWhatAFetchNeeds(t *testing.T) {
	disk, _ := closedLogWithAborts(t)
	reads := 0
	onRead := func() { reads++ }
	p := mustStart(t, hookedFS{disk, &onRead})
	_, err := p.Log().Aborted(0, math.MaxInt64) // This loads the log and its indexes.
	must(t, err)
	must(t, p.LoadProducers())
	readsOfFetch := func(o batch.Offset) int {
		reads = 0
		p.abortsOfFetch(t, o)
		return reads
	}
	short, long, repeated := readsOfFetch(3), readsOfFetch(0), readsOfFetch(0)
	if short*2 > long || repeated*2 > long {
		t.Errorf("%d reads for a short transaction, %d for a long one, and %d for that again; want at most half of the second for the others",
			short, long, repeated)
	}
}
