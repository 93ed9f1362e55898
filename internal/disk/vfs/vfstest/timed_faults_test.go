package vfstest

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
)

func TestAHaltFailsASlowSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewFaults(vfs.NewMem())
		f.DelaySyncs("", time.Minute)
		time.AfterFunc(time.Second, func() { f.HaltAfter(0) })
		began := time.Now()
		if err := f.SyncDir("/"); !errors.Is(err, ErrHalted) || time.Since(began) != time.Second {
			t.Errorf("got %v after %v of virtual time", err, time.Since(began))
		}
	})
}

func TestAFaultExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewFaults(vfs.NewMem())
		f.Fail(OpAny, "", 1, Fault{Err: syscall.EIO, Forever: true, Expires: time.Now().Add(time.Second)})
		during := f.SyncDir("/")
		time.Sleep(time.Second)
		if after := f.SyncDir("/"); during == nil || after != nil {
			t.Errorf("got %v, and then %v", during, after)
		}
	})
}
