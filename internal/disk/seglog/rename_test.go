package seglog

import (
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// slowRename lets other goroutines run between a rename and the caller's next step.
type slowRename struct{ vfs.FS }

func (s slowRename) Rename(from, to string) error {
	err := s.FS.Rename(from, to)
	for range 1000 {
		runtime.Gosched()
	}
	return err
}

// A reader finds a log's files while its folder is being renamed.
func TestReadWhileRenamed(t *testing.T) {
	d := openDir(t, slowRename{vfs.NewMem()})
	l := openLog(t, d)
	appendBatches(t, l, 40)
	if err := l.AppendAborted(AbortedTxn{ProducerID: 1, First: 3, Last: 8, LastStable: 9}); err != nil {
		t.Fatal(err)
	}
	var over atomic.Bool
	done := make(chan error, 1)
	go func() {
		for !over.Load() {
			l.closeSegmentFiles()
			s, err := l.Read(0, 6, 1<<20, true)
			s.Release()
			if err != nil {
				done <- err
				return
			}
		}
		done <- nil
	}()
	if err := l.Delete(); err != nil {
		t.Fatal(err)
	}
	over.Store(true)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

func TestPurgeRetriesADeletionThatAFullDiskRefused(t *testing.T) {
	f := vfstest.NewFaults(vfs.NewMem())
	d := openDir(t, f)
	l := openLog(t, d)
	mustAppend(t, l, oneBatch(t, 0, 3, 1, 0))
	f.Fail(vfstest.OpRename, "t-0", 1, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
	if l.Delete() == nil || d.PurgeDeleted(0, nil) == nil {
		t.Fatal("the rename did not fail")
	}
	f.Clear()
	if err := d.PurgeDeleted(0, nil); err != nil || d.Has("t", 0) {
		t.Error("the log is still there", err)
	}
}

func TestDiscardCompletesADeletionThatAFullDiskRefused(t *testing.T) {
	f := vfstest.NewFaults(vfs.NewMem())
	d := openDir(t, f)
	l := openLog(t, d)
	mustAppend(t, l, oneBatch(t, 0, 3, 1, 0))
	f.Fail(vfstest.OpRename, "t-0", 1, vfstest.Fault{Err: syscall.ENOSPC})
	if l.Delete() == nil {
		t.Fatal("the rename did not fail")
	}
	if err := d.DeleteUnopened("t", 0); err != nil || d.Has("t", 0) {
		t.Error("the log is still there", err)
	}
	if err := d.PurgeDeleted(0, nil); err != nil {
		t.Error(err)
	}
}

// The sweep that makes room for the rename runs under the log's locks, so it must not retry the deletion.
func TestDiscardOnADiskThatStaysFullReturns(t *testing.T) {
	f := vfstest.NewFaults(vfs.NewMem())
	d := openDir(t, f)
	l := openLog(t, d)
	appendBatches(t, l, 1)
	other, err := d.Open(Spec{Topic: "u", ID: testID, Config: testConfig()})
	if err != nil {
		t.Fatal(err)
	}
	appendBatches(t, other, 1)
	f.Fail(vfstest.OpRename, "t-0", 1, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
	if l.Delete() == nil || other.Delete() != nil {
		t.Fatal("only the first deletion should fail")
	}
	if err := d.DeleteUnopened("t", 0); !vfs.LacksSpace(err) {
		t.Errorf("got %v, want a full disk", err)
	}
	f.Clear()
	if err := d.PurgeDeleted(0, nil); err != nil || d.Has("t", 0) {
		t.Error("the log is still there", err)
	}
}
