//go:build long

package seglog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// faultyLog is a log one of whose file operations fails, together with the batches that it must hold anyway.
type faultyLog struct {
	t        *testing.T
	injected error
	fsys     *vfstest.Faults
	mem      *vfs.Mem
	d        *Dir
	l        *Log
	replay   func() error // repeats what an owner's replay would do after the log is reopened
	kept     [][]byte     // the batches that were acknowledged, and neither truncated nor deleted
}

func (r *faultyLog) fail(format string, args ...any) {
	r.t.Helper()
	r.t.Fatalf("%v at %v: %s", r.injected, r.fsys.Hits(), fmt.Sprintf(format, args...))
}

// retry calls fn until it succeeds, at most three times. The only error allowed is the injected one.
func (r *faultyLog) retry(what string, fn func() error) {
	r.t.Helper()
	for range 3 {
		err := fn()
		if err == nil {
			return
		}
		if !errors.Is(err, r.injected) {
			r.fail("%s: %v", what, err)
		}
		if errors.Is(err, ErrSync) { // The log refuses changes until it is reopened and verified.
			_ = r.d.Abandon()
			r.d, r.l = nil, nil
			r.open()
			if r.replay != nil {
				r.retry("replay", r.replay)
			}
		}
	}
	r.fail("%s keeps failing", what)
}

func (r *faultyLog) open() {
	r.retry("open the directory", func() (err error) { r.d, err = OpenDir(r.fsys, "/data", quietOptions); return err })
	c := testConfig()
	c.RetentionBytes = 5000
	r.retry("open the log", func() (err error) {
		r.l, err = r.d.Open(Spec{Topic: "t", ID: testID, Config: c, Producers: func(batch.Offset) []byte {
			return batch.AppendProducers(nil, nil)
		}})
		return err
	})
}

func (r *faultyLog) append(n int, e batch.Epoch) {
	for i := range n {
		o := r.l.EndOffset()
		b := oneBatch(r.t, o, 1+i%4, 1000+int64(o), e)
		r.retry("append", func() error {
			if end := r.l.EndOffset(); end != o {
				r.fail("a refused append at %d moved the end to %d", o, end)
			}
			return r.l.Append(1_000_000, b)
		})
		r.kept = append(r.kept, b)
	}
}

func (r *faultyLog) truncate(o batch.Offset) {
	r.retry("truncate", func() error { return r.l.TruncateTo(o) })
	r.kept = slices.DeleteFunc(r.kept, func(b []byte) bool { return batch.View(b).LastOffset() >= o })
}

// check verifies the log's batches, and the lookup of each one by timestamp.
func (r *faultyLog) check(after string) {
	r.t.Helper()
	var got []byte
	r.retry("read", func() error {
		got = got[:0]
		return r.l.Visit(r.l.LocalStart(), func(v batch.View) error { got = append(got, v...); return nil })
	})
	r.kept = slices.DeleteFunc(r.kept, func(b []byte) bool { return batch.View(b).LastOffset() < r.l.LocalStart() })
	if want := bytes.Join(r.kept, nil); !bytes.Equal(got, want) {
		r.fail("after %s there are %d bytes, want %d", after, len(got), len(want))
	}
	for _, b := range r.kept {
		v := batch.View(b)
		var at TimedOffset
		r.retry("look up a time", func() (err error) { at, _, err = r.l.OffsetForTime(v.BaseTimestamp(), nil); return err })
		if at.Offset > v.BaseOffset() || at.Offset < r.l.LocalStart() {
			r.fail("after %s time %d is at offset %d, not %d", after, v.BaseTimestamp(), at.Offset,
				v.BaseOffset())
		}
	}
}

// runWorkload takes the log through appends, flushes, truncations, retention, a restart and two kills.
func (r *faultyLog) runWorkload() {
	r.open()
	r.append(12, 0)
	r.retry("flush", func() error { return r.l.Flush() })
	r.append(20, 1)
	r.retry("checkpoint", func() error { return r.d.Checkpoint(1) })
	r.check("a checkpoint")
	r.append(9, 2)
	r.truncate(r.l.EndOffset() - 14)
	r.check("a truncation")
	r.append(15, 4)
	last := r.l.EndOffset() - 1
	aborted := AbortedTxn{ProducerID: 1, First: last - 1, Last: last, LastStable: last}
	r.replay = func() error { return r.l.AppendAborted(aborted) }
	r.retry("record an aborted transaction", r.replay)
	r.append(20, 5)
	r.retry("retain", func() error { _, err := r.l.ApplyRetention(1, r.l.EndOffset()); return err })
	r.check("retention")
	r.retry("checkpoint", func() error { return r.d.Checkpoint(2_000_000) })
	r.retry("put producers", func() error {
		return r.l.WriteProducerSnapshot(r.l.EndOffset(), batch.AppendProducers(nil, nil))
	})
	var txns []AbortedTxn
	r.retry("list aborted", func() (err error) { txns, err = r.l.Aborted(0, r.l.EndOffset()); return err })
	if len(txns) != 1 || txns[0] != aborted {
		r.fail("aborted %v", txns)
	}
	r.replay = nil
	if err := r.d.Close(3); err != nil && !errors.Is(err, r.injected) {
		r.fail("close: %v", err)
	}
	r.open()
	r.check("a restart")
	r.append(3, 6)
	r.truncate(r.l.LocalStart())
	r.append(3, 7)
	r.check("a truncation of everything")
	r.killAndCheck("a kill")
	if err := r.mem.RemoveAll("/data/" + logdir.FileBootID); err != nil {
		r.t.Fatal(err)
	}
	r.killAndCheck("a startup that verifies the log")
	_ = r.d.Abandon()
}

// killAndCheck appends, abandons the directory and reopens it. A read error during recovery must not truncate
// the log.
func (r *faultyLog) killAndCheck(shutdown string) {
	r.append(9, 8)
	r.retry("roll", func() error { return r.l.Roll(1_000_000) })
	r.append(9, 9)
	_ = r.d.Abandon()
	r.open()
	r.check(shutdown)
	var size int64
	r.retry("size", func() (err error) { size, err = r.l.Size(); return err })
	var newest TimedOffset
	r.retry("newest", func() (err error) { newest, _, err = r.l.MaxTimestamp(nil); return err })
	last := batch.View(r.kept[len(r.kept)-1])
	if size < int64(len(bytes.Join(r.kept, nil))) || newest.Offset != last.LastOffset() {
		r.fail("after %s: %d bytes, the newest at %v, not %d", shutdown, size, newest, last.LastOffset())
	}
}

// Each file operation in turn fails once, and the caller retries. No acknowledged batch is lost, no refused
// or truncated batch appears, and the log stays usable.
func TestAnyOperationFailsOnce(t *testing.T) {
	t.Parallel()
	for _, recordErr := range []vfstest.Fault{{Err: syscall.EIO}, {Err: syscall.ENOSPC, Short: 30}, {Err: syscall.EMFILE}} {
		for n := 1; ; n += faultStride {
			m := vfs.NewMem()
			r := &faultyLog{t: t, injected: recordErr.Err, mem: m, fsys: vfstest.NewFaults(m)}
			r.fsys.Fail(vfstest.OpAny, "", n, recordErr)
			r.runWorkload()
			if len(r.fsys.Hits()) == 0 {
				t.Logf("%d operations", n-1)
				break
			}
		}
	}
}
