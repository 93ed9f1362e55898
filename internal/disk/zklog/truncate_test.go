package zklog

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/jute"
)

// A leader that has lost its data truncates acknowledged transactions, so they must be recoverable.
func TestTruncatedHistoryCanBePutBack(t *testing.T) {
	const dir, superseded = "/d/version-2", "/d/version-2/superseded.1"
	for _, zxid := range []jute.Zxid{0, 9, 10, 11, 25, 29} {
		disk := threeLogs(t)
		if _, err := recoverAndTruncate(disk, zxid); err != nil {
			t.Fatal(err)
		}
		disk = disk.AfterPowerLoss(uint64(zxid))
		entries, err := disk.ReadDir(superseded)
		for _, e := range entries {
			err = errors.Join(err, disk.Rename(filepath.Join(superseded, e.Name()), filepath.Join(dir, e.Name())))
		}
		if err != nil {
			t.Fatalf("to %v: %v", zxid, err)
		}
		removeSnapshotsAfterFirst(t, disk)
		var got fakeTree
		if rec, err := openStore(t, disk).Recover(&got); err != nil || rec.ReplayedTxns != 30 || got != treeAfter(30) {
			t.Errorf("to %v: %+v, %v", zxid, rec, err)
		}
	}
}

// removeSnapshotsAfterFirst makes a recovery read every log.
func removeSnapshotsAfterFirst(t *testing.T, disk vfs.FS) {
	t.Helper()
	for _, zxid := range []jute.Zxid{10, 20} {
		if err := disk.Remove("/d/version-2/" + snapName(zxid)); err != nil {
			t.Fatal(err)
		}
	}
}
