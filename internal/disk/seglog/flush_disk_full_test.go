package seglog

import (
	"errors"
	"runtime"
	"sync"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/logdir"
)

func TestFlushWithoutSpaceSyncsTheBatches(t *testing.T) {
	for _, file := range []string{logdir.FileEpochs, logdir.SuffixTxnIndex} {
		for seed := range uint64(8) {
			m := vfs.NewMem()
			faults := vfstest.NewFaults(m)
			l := openLog(t, openDir(t, faults))
			appendBatches(t, l, 4)
			faults.Fail(vfstest.OpOpen, file, 1, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
			_ = l.AppendAborted(AbortedTxn{ProducerID: 1, Last: 11, LastStable: 12}) // The flush repeats it.
			if err := l.Flush(); !vfs.LacksSpace(err) {
				t.Fatalf("without space for %s, Flush() = %v; want a lack of space", file, err)
			}
			if got := openLog(t, openDir(t, m.AfterPowerLoss(seed))).EndOffset(); got != l.EndOffset() {
				t.Errorf("without space for %s, the log ends at %d, want %d", file, got, l.EndOffset())
			}
		}
	}
}

func TestARequiredFlushWithoutDescriptorsCanBeRepeated(t *testing.T) {
	for _, test := range []struct {
		op    vfstest.Op
		file  string
		fails bool
	}{{vfstest.OpOpen, logdir.FileEpochs, false}, {vfstest.OpSyncDir, "", true}} {
		faults := vfstest.NewFaults(vfs.NewMem())
		l := openLog(t, openDir(t, faults))
		appendBatches(t, l, 1)
		faults.Fail(test.op, test.file, 1, vfstest.Fault{Err: syscall.EMFILE, Forever: true})
		if err := l.Flush(); err == nil || errors.Is(err, ErrSync) {
			t.Errorf("Flush() in the background = %v; want an error other than ErrSync", err)
		}
		err := l.flush(0, true)
		if (err != nil) != test.fails || SyncNotAttempted(err) != test.fails || l.SyncedEnd() != 0 {
			t.Errorf("a required flush that fails at %v %q returned %v; want nothing synced, and an unattempted sync: %t",
				test.op, test.file, err, test.fails)
		}
		faults.Clear()
		if err := l.flush(0, true); err != nil || l.SyncedEnd() != l.EndOffset() {
			t.Errorf("the next flush has synced up to %d: %v", l.SyncedEnd(), err)
		}
	}
}

// A compaction can run out of space halfway through its renames, between an append and the flush of that
// append. The batch is in the log then, and its retry would be acknowledged as a duplicate.
func TestARequiredFlushAfterAnUnfinishedCompactionFailsTheLog(t *testing.T) {
	m := vfs.NewMem()
	faults := vfstest.NewFaults(m)
	l := openLog(t, openDir(t, faults))
	cfg := testConfig()
	cfg.FlushMessages = 1
	l.SetConfig(cfg)
	appendBatches(t, l, 40)
	c, err := l.StartCleaning(1 << 10)
	if err != nil {
		t.Fatal(err)
	}
	w, err := c.Rewrite(0, 1)
	if err != nil {
		t.Fatal(err)
	}
	next, resume, secured := l.EndOffset(), make(chan struct{}), make(chan struct{})
	faults.Fail(vfstest.OpOpen, logdir.SegmentName(next)+logdir.SuffixLog, 1, vfstest.Fault{Until: resume})
	faults.Fail(vfstest.OpRename, logdir.SuffixCleaned, 1, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
	faults.Fail(vfstest.OpOpen, "recovery-point", 1, vfstest.Fault{Until: secured})
	var wg sync.WaitGroup
	wg.Go(func() { _ = w.Finish() })
	for len(faults.Hits()) == 0 { // Wait until the compaction saves the recovery point.
		runtime.Gosched()
	}
	rolling := oneBatch(t, next, 3, 1<<40, 3)
	wg.Go(func() { err = l.Append(1_000_000, rolling) })
	for len(faults.Hits()) == 1 { // Wait until the append holds mu.
		runtime.Gosched()
	}
	for close(secured); l.flushMu.TryLock(); runtime.Gosched() { // Wait until the compaction waits for mu.
		l.flushMu.Unlock()
	}
	close(resume)
	wg.Wait()
	if l.EndOffset() == next {
		t.Fatalf("the batch is not in the log: %v", err)
	}
	for seed := range uint64(8) {
		got := openLog(t, openDir(t, m.AfterPowerLoss(seed))).EndOffset()
		if got != l.EndOffset() && !errors.Is(err, ErrSync) {
			t.Fatalf("a power loss leaves %d of %d offsets, but the log did not fail: %v", got, l.EndOffset(), err)
		}
	}
}
