package quorum

import (
	"io/fs"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// The log directory's parent often belongs to another user.
func TestFolderIsCreatedBelowAnUnreadableDirectory(t *testing.T) {
	disk := vfstest.NewFaults(vfs.NewMem())
	if err := disk.MkdirAll("/srv/data", 0o755); err != nil {
		t.Fatal(err)
	}
	disk.Fail(vfstest.OpSyncDir, "", 1, vfstest.Fault{Err: fs.ErrPermission}) // The outer directory is synced first.
	cfg := Config{Dir: "/srv/data", FS: disk}
	cfg.setDefaults()
	if _, err := openDiskStore(&cfg); err != nil {
		t.Error(err)
	}
}
