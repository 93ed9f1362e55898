package objectstore

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

func TestFolder_DeleteRepeatedAfterKillIsDurable(t *testing.T) {
	for n, finished := 0, false; !finished; n++ {
		disk := vfs.NewMem()
		faults := vfstest.NewFaults(disk)
		store, err := OpenFolder(faults, "/store")
		must(t, err)
		must(t, put(t, &Client{store, time.Minute}, "a/0/x", "content"))
		faults.HaltAfter(n)
		finished = store.Delete(t.Context(), "a/0/x") == nil

		store, err = OpenFolder(disk, "/store")
		must(t, err)
		must(t, store.Delete(t.Context(), "a/0/x"))
		if _, err := disk.AfterPowerLoss(0).Stat("/store/a/0/x"); err == nil {
			t.Errorf("killed after %d operations: the deleted object is back after a power loss", n)
		}
	}
}
