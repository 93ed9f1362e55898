package quorum

import (
	"io/fs"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// The log directory's parent often belongs to another user.
func TestFolderIsCreatedBelowAnUnreadableDirectory(t *testing.T) {
	disk := vfs.NewFaults(vfs.NewMem())
	disk.Fail(vfs.OpSyncDir, "", 1, vfs.Fault{Err: fs.ErrPermission}) // The outer directory is synced first.
	s := &diskStore{fs: disk, logDir: "/srv/data", dir: "/srv/data/" + partitionDir}
	if err := s.createFolder(); err != nil {
		t.Error(err)
	}
}
