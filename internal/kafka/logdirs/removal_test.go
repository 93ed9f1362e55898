package logdirs

import (
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// withoutRemoveAll is a file system on which only single files and empty folders can be removed.
type withoutRemoveAll struct{ vfs.FS }

func (withoutRemoveAll) RemoveAll(string) error { return syscall.EINVAL }

func TestDeletedFolderIsRemovedFileByFile(t *testing.T) {
	m, disk := newMoveFixture(t), vfs.NewMem()
	if err := m.start(withoutRemoveAll{disk}); err != nil || !m.append(30) {
		t.Fatal(err)
	}
	m.set.DeleteLog(m.partition())
	if left := m.remainingFolders(disk); len(left) > 0 || m.set.dirs[0].Failed() {
		t.Errorf("%v remain; offline: %t", left, m.set.dirs[0].Failed())
	}
}

func TestOnlyAFailingDeviceMakesARemovalTakeTheDirectoryOffline(t *testing.T) {
	for cause, want := range map[error]bool{syscall.EACCES: false, syscall.EBUSY: false, syscall.EIO: true} {
		m, disk := newMoveFixture(t), vfstest.NewFaults(vfs.NewMem())
		if err := m.start(disk); err != nil || !m.append(30) {
			t.Fatal(err)
		}
		m.set.DeleteLog(m.partition())
		disk.Fail(vfstest.OpRemove, "-delete", 1, vfstest.Fault{Err: cause, Forever: true})
		m.remainingFolders(disk)
		disk.Clear()
		left := m.remainingFolders(disk)
		if offline := m.set.dirs[0].Failed(); offline != want || !offline && len(left) > 0 {
			t.Errorf("%v: %v remain; offline: %t", cause, left, offline)
		}
	}
}
