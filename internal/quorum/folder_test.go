package quorum

import (
	"io/fs"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// The log directory's parent often belongs to another user.
func TestFolderIsCreatedBelowAnUnreadableDirectory(t *testing.T) {
	disk := vfs.NewFaults(vfs.NewMem())
	if err := disk.MkdirAll("/srv/data", 0o755); err != nil {
		t.Fatal(err)
	}
	disk.Fail(vfs.OpSyncDir, "", 1, vfs.Fault{Err: fs.ErrPermission}) // The outer directory is synced first.
	cfg := Config{Dir: "/srv/data", FS: disk}
	cfg.setDefaults()
	if _, err := openDiskStore(&cfg); err != nil {
		t.Error(err)
	}
}
