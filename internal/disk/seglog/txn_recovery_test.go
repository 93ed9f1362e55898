package seglog

import (
	"slices"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/logdir"
	"github.com/kalda/kalda/internal/format/logindex"
)

// After a power loss, ext4 can show an unsynced file with its size but without its content.
func TestZeroedTxnIndexAbortsNothing(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	l := openLog(t, openDir(t, m))
	appendBatches(t, l, 2)
	name := l.active().filePath(logdir.SuffixTxnIndex)
	noErrors(t, l.Flush(), l.dir.saveCheckpoints(), vfs.WriteFile(m, name, make([]byte, logindex.TxnEntrySize)))
	if got, err := openLog(t, openDir(t, m.AfterPowerLoss(1))).Aborted(0, 6); len(got) > 0 || err != nil {
		t.Errorf("Aborted() after a power loss = %v, %v; want none", got, err)
	}
}

func TestAbortSurvivesALackOfDescriptors(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	faults := vfstest.NewFaults(m)
	d := openDir(t, faults)
	l := openLog(t, d)
	appendBatches(t, l, 2)
	faults.Fail(vfstest.OpOpen, "", 1, vfstest.Fault{Err: syscall.EMFILE, Forever: true})
	if l.AppendAborted(AbortedTxn{First: 1, Last: 5}) == nil || l.Flush() == nil {
		t.Fatal("no error without descriptors")
	}
	during, _ := l.Aborted(0, 6)
	faults.Clear()
	appendBatches(t, l, 1)
	noErrors(t, d.Close(1))
	if after, err := openLog(t, openDir(t, m)).Aborted(0, 6); len(during) != 1 || !slices.Equal(during, after) {
		t.Errorf("Aborted() = %v, and after a restart %v, %v; want the same one transaction",
			during, after, err)
	}
}
