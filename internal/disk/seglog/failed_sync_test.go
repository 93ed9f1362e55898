package seglog

import (
	"errors"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/logdir"
)

func TestAFailedSyncFailsTheLog(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*Log) error{
		"roll":     func(l *Log) error { return l.Roll(1_000_000) },
		"truncate": func(l *Log) error { return l.TruncateTo(l.EndOffset() - 1) },
	} {
		for _, cause := range []error{syscall.EIO, syscall.ENOSPC} {
			faults := vfstest.NewFaults(vfs.NewMem())
			cfg := testConfig()
			cfg.Compact = true
			l, err := openDir(t, faults).Open(Spec{Topic: "t", ID: testID, Config: cfg})
			noErrors(t, err)
			appendBatches(t, l, 3)
			faults.Fail(vfstest.OpSync, logdir.SuffixLog, 1, vfstest.Fault{Err: cause})
			if err := change(l); !errors.Is(err, ErrSync) {
				t.Errorf("%s with %v: the change returned %v; want ErrSync", name, cause, err)
			}
			if err := l.Flush(); err == nil {
				t.Errorf("%s with %v: a second sync has moved the recovery point to %d", name, cause, l.RecoveryPoint())
			}
		}
	}
}

// The scrub syncs the segment after it has corrected a header. That sync also covers unflushed appends.
func TestAFailedSyncOfACorrectedHeaderFailsTheLog(t *testing.T) {
	t.Parallel()
	for name, pos := range map[string]int64{"base offset": 5, "magic byte": 16} {
		faults := vfstest.NewFaults(vfs.NewMem())
		l, err := openDir(t, faults).Open(Spec{Topic: "t", ID: testID, Config: testConfig()})
		noErrors(t, err)
		appendBatches(t, l, 3)
		h, err := l.active().open()
		noErrors(t, err)
		_, err = h.WriteAt([]byte{0x12}, pos)
		noErrors(t, err)
		h.Release()
		faults.Fail(vfstest.OpSync, logdir.SuffixLog, 1, vfstest.Fault{Err: syscall.EIO})
		for at := l.LocalStart(); at < l.EndOffset() && err == nil; {
			at, _, err = l.Scrub(at, 1<<20)
		}
		if !errors.Is(err, ErrSync) {
			t.Errorf("%s: Scrub() = %v; want ErrSync", name, err)
		}
		if err := l.Flush(); err == nil {
			t.Errorf("%s: a second sync has moved the recovery point to %d", name, l.RecoveryPoint())
		}
	}
}
