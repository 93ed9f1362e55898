package seglog

import (
	"bytes"
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// A kill can leave the removal of segments unsynced. Once a restart has shown the log without them, a power
// loss must not bring them back: new batches may have taken their offsets.
func TestRemovedSegmentsStayRemovedAfterKillAndPowerLoss(t *testing.T) {
	t.Parallel()
	removals := map[string]func(*Log) error{
		"truncation":      func(l *Log) error { return l.TruncateTo(5) },
		"full truncation": func(l *Log) error { return l.TruncateFully(500) },
		"retention":       func(l *Log) error { _, err := l.DeleteBefore(l.EndOffset()); return err },
	}
	openers := map[string]func(vfs.FS) (l *Log, kill func() error){
		"partition": func(fsys vfs.FS) (*Log, func() error) {
			d := openDir(t, fsys)
			return openLog(t, d), d.Abandon
		},
		"standalone": func(fsys vfs.FS) (*Log, func() error) {
			l, err := OpenStandalone(fsys, "/data", Spec{Topic: "t", ID: testID, Config: testConfig()}, quietOptions)
			noErrors(t, err)
			return l, func() error { return nil }
		},
	}
	for kind, open := range openers {
		for name, remove := range removals {
			for n, finished := 0, false; !finished; n++ {
				disk := vfs.NewMem()
				faults := vfstest.NewFaults(disk)
				l, kill := open(faults)
				for len(l.segments()) < 3 {
					noErrors(t, l.Append(1_000_000, oneBatch(t, l.EndOffset(), 5, 1000, 0)))
				}
				noErrors(t, l.Flush())
				faults.HaltAfter(n)
				err := remove(l)
				if finished = err == nil; !errors.Is(err, vfstest.ErrHalted) {
					noErrors(t, err)
				}
				noErrors(t, kill())

				want, _ := open(disk)
				got, _ := open(disk.AfterPowerLoss(0))
				if got.EndOffset() != want.EndOffset() || !bytes.Equal(readAll(t, got), readAll(t, want)) {
					t.Errorf("%s, %s, killed after %d operations: offsets %d to %d became %d to %d", kind, name, n,
						want.LocalStart(), want.EndOffset(), got.LocalStart(), got.EndOffset())
				}
			}
		}
	}
}
