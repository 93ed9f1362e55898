package zklog

import (
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// A first start that is killed can leave the names of its new directories unsynced.
func TestHistorySurvivesPowerLossAfterKilledFirstStart(t *testing.T) {
	for n, finished := 0, false; !finished; n++ {
		disk := vfs.NewMem()
		faults := vfstest.NewFaults(disk)
		faults.HaltAfter(n)
		first, err := Open(Options{FS: faults, DataDir: "/d"})
		if finished = err == nil; finished {
			_ = first.Close() // This only releases the lock.
		}
		s, tree := openStore(t, disk), fakeTree{}
		_, errRecover := s.Recover(&tree)
		_, _, errSave := s.SaveSnapshot(tree.snapshot())
		if err := errors.Join(errRecover, errSave, s.Append(testTxn(1, 21)), s.Sync()); err != nil {
			t.Fatal(err)
		}
		if got, err := openStore(t, disk.AfterPowerLoss(0)).Recover(&fakeTree{}); err != nil || got.LastZxid != 1 {
			t.Errorf("killed after %d operations: recovered %+v, %v; want zxid 1", n, got, err)
		}
	}
}
