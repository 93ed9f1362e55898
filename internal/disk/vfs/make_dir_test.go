package vfs_test

import (
	"errors"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

func TestMakeDirCompletesAKilledCall(t *testing.T) {
	for n := range 7 {
		disk := vfs.NewMem()
		killed := vfstest.NewFaults(disk)
		killed.HaltAfter(n)
		if err := vfs.MakeDir(killed, "/a/b/c", 0o755); (err == nil) != (n == 6) {
			t.Fatalf("with %d operations: %v", n, err)
		}
		err := vfs.MakeDir(disk, "/a/b/c/", 0o755)
		if _, lost := disk.AfterPowerLoss(0).Stat("/a/b/c"); err != nil || lost != nil {
			t.Errorf("killed after %d operations: %v, %v", n, err, lost)
		}
	}
}

func TestMakeDirAcceptsAMountPointWhoseParentCannotBeSynced(t *testing.T) {
	for cause, want := range map[error]error{
		syscall.EACCES: nil, syscall.EINVAL: nil, syscall.EROFS: nil, syscall.EIO: syscall.EIO,
	} {
		disk := vfstest.NewFaults(vfs.NewMem())
		if err := disk.MkdirAll("/mnt/data", 0o755); err != nil {
			t.Fatal(err)
		}
		disk.Fail(vfstest.OpSyncDir, "/mnt", 1, vfstest.Fault{Err: cause})
		if err := vfs.MakeDir(disk, "/mnt/data", 0o755); !errors.Is(err, want) {
			t.Errorf("%v: got %v, want %v", cause, err, want)
		}
	}
}
