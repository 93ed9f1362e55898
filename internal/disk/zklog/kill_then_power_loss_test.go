package zklog

import (
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// A server tells its leader the history and the epochs that its start has found. So they must survive a power
// loss, even if the previous process was killed before it had synced them.
func TestRecoveredStateSurvivesPowerLoss(t *testing.T) {
	type state struct {
		tree   fakeTree
		epochs Epochs
	}
	start := func(fsys vfs.FS) (*Store, state) {
		var found state
		s := openStore(t, fsys)
		_, errTree := s.Recover(&found.tree)
		epochs, errEpochs := s.LoadEpochs()
		if err := errors.Join(errTree, errEpochs); err != nil {
			t.Fatal(err)
		}
		found.epochs = epochs
		return s, found
	}
	leaders := treeAfter(40)
	for name, change := range map[string]func(*Store) error{
		"epoch":    func(s *Store) error { return s.StoreEpoch(AcceptedEpoch, 7) },
		"truncate": func(s *Store) error { return s.TruncateTo(5) },
		"install":  func(s *Store) error { return s.InstallSnapshot(leaders.snapshot()) },
	} {
		for n, finished := 0, false; !finished; n++ {
			disk := threeLogs(t)
			faults := vfstest.NewFaults(disk)
			s, _ := start(faults)
			faults.HaltAfter(n)
			err := change(s)
			if finished = err == nil; !finished && !errors.Is(err, vfstest.ErrHalted) {
				t.Fatalf("%s, halted after %d operations: %v; want nil or ErrHalted", name, n, err)
			}
			_ = s.Close() // On a halted disk, this only releases the lock.

			_, want := start(disk)
			if _, got := start(disk.AfterPowerLoss(0)); got != want {
				t.Errorf("%s, killed after %d operations: %+v became %+v", name, n, want, got)
			}
		}
	}
}
