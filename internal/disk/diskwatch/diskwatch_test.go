package diskwatch

import (
	"errors"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

func TestErrorsAreClassified(t *testing.T) {
	ops := []vfstest.Op{vfstest.OpMkdir, vfstest.OpOpen, vfstest.OpWrite, vfstest.OpSync, vfstest.OpRename, vfstest.OpSyncDir, vfstest.OpRead}
	for _, op := range ops {
		for _, errno := range []syscall.Errno{syscall.EIO, syscall.ENOSPC, syscall.EMFILE} {
			faults := vfstest.NewFaults(vfs.NewMem())
			faults.Fail(op, "", 1, vfstest.Fault{Err: errno})
			unreadable := false
			w := New(faults, func(e *FileError) { unreadable = unreadable || e.Size > 0 && e.Path == "/f" })
			err := errors.Join(w.MkdirAll("/d", 0o755), vfs.WriteFile(w, "/f", []byte("x")))
			if _, readErr := vfs.ReadFile(w, "/f"); !errors.Is(errors.Join(err, readErr), errno) {
				t.Errorf("%s: %v was swallowed", op, errno)
			}
			first, second := w.Poll(time.Hour), w.Poll(time.Hour)
			isRead, isEIO := op == vfstest.OpRead, errno == syscall.EIO
			if first.NoSpace != (errno == syscall.ENOSPC && !isRead) || second.NoSpace || second.Stalled ||
				(second.Fault != nil) != (isEIO && !isRead) || unreadable != (isEIO && isRead) {
				t.Errorf("%s, %v: %+v, then %+v", op, errno, first, second)
			}
		}
	}
}

func TestBusyIsNotStalled(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8)) // so that the counts have several shards
	w := New(vfs.NewMem(), nil)
	running := w.operations.begin()
	for range 100 { // some operation is always in flight, but none for long
		next := w.operations.begin()
		_ = w.end(running, nil)
		if running = next; w.Poll(time.Second).Stalled {
			t.Fatal("a busy disk counts as stalled")
		}
	}
	if !w.Poll(OperationLimit).Stalled {
		t.Error("an overdue operation goes unnoticed")
	}
	if _ = w.end(running, nil); w.Poll(time.Second).Stalled {
		t.Error("still stalled after the operation ended")
	}
}
