package storage

import (
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// A process that is killed can leave the name of a new log directory unsynced.
func TestLogDirectorySurvivesPowerLossAfterKilledCreation(t *testing.T) {
	for n, finished := 0, false; !finished; n++ {
		disk := vfs.NewMem()
		faults := vfstest.NewFaults(disk)
		faults.HaltAfter(n)
		finished = MakeDirectory(faults, "/kafka/data") == nil

		errMake := MakeDirectory(disk, "/kafka/data")
		d, err := seglog.OpenDir(disk, "/kafka/data", seglog.DirOptions{})
		if err := errors.Join(errMake, err); err != nil {
			t.Fatal(err)
		}
		if err := d.Close(1); err != nil {
			t.Fatal(err)
		}
		if _, err := disk.AfterPowerLoss(0).Stat("/kafka/data"); err != nil {
			t.Errorf("killed after %d operations: %v", n, err)
		}
	}
}
