//go:build long

package seglog

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// forgottenWork names the work of an open log that no checkpoint would do, or returns "".
func forgottenWork(l *Log) string {
	d := l.dir
	switch {
	case !l.life.isOpen() || slices.Contains(d.queue.logs, l):
		return ""
	case len(l.Holes()) > 0 || l.damageHints != nil && len(l.damageHints.saved) > len(l.damageHints.unverified):
		return "holes or stale hints"
	case d.entriesOutdated(l) && !d.checkpointsOutdated(nil):
		return "outdated entries"
	}
	return workForCheckpoint(l)
}

func queueOperations(t *testing.T, r *rand.Rand, m *vfs.Mem, f *moveFixture) map[string]func(*Log) error {
	inside := func(l *Log) batch.Offset {
		return l.LocalStart() + batch.Offset(r.IntN(int(max(l.EndOffset()-l.LocalStart(), 0)+1)))
	}
	return map[string]func(*Log) error{
		"append":   func(l *Log) error { return appendKeyed(t, l, 30, 9) },
		"compact":  func(l *Log) error { return compact(l, 2) },
		"cleaned":  func(l *Log) error { return setCleaned(l, inside(l)) },
		"roll":     func(l *Log) error { return l.Roll(1_000_000) },
		"retain":   func(l *Log) error { _, err := l.ApplyRetention(1<<50, inside(l)); return err },
		"start":    func(l *Log) error { return l.SetStart(inside(l)) },
		"truncate": func(l *Log) error { return l.TruncateTo(inside(l)) },
		"pin":      func(l *Log) error { l.PinLeaderStart(); return l.SaveEpochStart() },
		"tier":     func(l *Log) error { c := l.Config(); c.Tiered = !c.Tiered; l.SetConfig(c); return nil },
		"aborted":  func(l *Log) error { _, err := l.Aborted(l.LocalStart(), l.EndOffset()); return err },
		"raise":    func(l *Log) error { return l.RaiseAbortedFirstOffset(l.EndOffset()-1, l.EndOffset()-1) },
		"abort": func(l *Log) error {
			return l.AppendAborted(AbortedTxn{First: l.LocalStart(), Last: l.EndOffset() - 1, LastStable: l.EndOffset()})
		},
		"remote": func(l *Log) error {
			prefix := &RemotePrefix{LogStart: l.LogStart(), Producers: batch.AppendProducers(nil, nil)}
			return l.ResetAfterRemotePrefix(prefix, l.EndOffset()+3)
		},
		"journal": func(l *Log) (err error) {
			for range 4 {
				for _, each := range l.dir.Logs() {
					if each == l || each.spec.Partition > 0 {
						_ = appendKeyed(t, each, 1, 9)
						each.QueueSync()
					}
				}
				err = l.AwaitSync()
				synctest.Wait()
			}
			return err
		},
		"damage": func(l *Log) error {
			name := l.active().filePath(logdir.SuffixLog)
			if b, _ := vfs.ReadFile(m, name); bytes.Contains(b, []byte("value")) {
				editFile(t, m, name, func(b []byte) []byte { b[bytes.Index(b, []byte("value"))]++; return b })
			}
			return l.ScrubRange(l.LocalStart(), l.EndOffset())
		},
		"splice": func(l *Log) error {
			if len(l.Holes()) == 0 {
				return ErrChanged
			}
			hole := l.Holes()[0]
			b, _ := vfs.ReadFile(m, hole.File)
			if int64(len(b)) < hole.End {
				return ErrChanged
			}
			_, err := l.Splice(hole, bytes.ReplaceAll(b[hole.Pos:hole.End], []byte("walue"), []byte("value")))
			return err
		},
		"move": func(l *Log) (err error) {
			if f.mover == nil {
				f.mover, err = f.to.StartMove(l)
			}
			if err == nil {
				_, err = f.mover.Copy(1_000_000, 1<<20)
			}
			return err
		},
		"finish": func(*Log) (err error) {
			if f.mover == nil {
				return ErrChanged
			}
			if err = f.mover.SyncTarget(); err == nil {
				err = f.mover.Finish()
			}
			if err == nil {
				f.log, f.from, f.to, f.mover = f.mover.Target(), f.to, f.from, nil
			}
			return err
		},
	}
}

func TestCheckpointQueueForgetsNoWorkUnderFaults(t *testing.T) {
	t.Parallel()
	succeeded := map[string]int{}
	for seed := range uint64(200) {
		t.Run("", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { runQueueSchedule(t, seed, succeeded) })
		})
	}
	for name := range queueOperations(t, nil, nil, nil) {
		if succeeded[name] == 0 {
			t.Errorf("operation %q never succeeded", name)
		}
	}
}

func runQueueSchedule(t *testing.T, seed uint64, succeeded map[string]int) {
	r, m, now := rand.New(rand.NewPCG(seed, 1)), vfs.NewMem(), int64(100_000_000)
	j := openJournaled(t, m, 16<<10, 4)
	to, err := OpenDir(j.faults, "/two", quietOptions)
	noErrors(t, err, appendKeyed(t, j.logs[0], 60, 9))
	defer j.commits.stop()
	defer to.commits.stop()
	f := &moveFixture{from: j.Dir, to: to, log: j.logs[0]}
	ops := queueOperations(t, r, m, f)
	names := append(slices.Sorted(maps.Keys(ops)), "append", "append")
	var history []string
	check := func(name string) {
		synctest.Wait()
		history = append(history, name)
		for _, l := range append(j.Logs(), to.Logs()...) {
			if work := forgottenWork(l); work != "" {
				t.Fatalf("%s has %s after %v; faults: %v", l.Path(), work, history[max(len(history)-6, 0):], j.faults.Hits())
			}
		}
	}
	for step := 0; step < 60 && f.log.active() != nil && f.log.life.failure() == nil; step++ {
		if j.faults.Clear(); seed%4 > 0 && r.IntN(3) == 0 {
			op := []vfstest.Op{vfstest.OpOpen, vfstest.OpWrite, vfstest.OpRename, vfstest.OpRemove}[r.IntN(4)]
			j.faults.Fail(op, "", 1+r.IntN(4), vfstest.Fault{Err: syscall.ENOSPC, Forever: r.IntN(2) == 0})
		}
		name := names[r.IntN(len(names))]
		if ops[name](f.log) == nil {
			succeeded[name]++
		}
		check(name)
		for range r.IntN(5) {
			now += []int64{1, 1, 1, 5000, 5000, -90_000, 90_000}[r.IntN(7)]
			_, _ = j.Checkpoint(now), to.Checkpoint(now)
			check("checkpoint")
		}
	}
}

func TestCheckpointQueueForgetsNoConcurrentAppend(t *testing.T) {
	t.Parallel()
	d := openDir(t, vfs.NewMem())
	logs := openPartitions(t, d, 3)
	for round := range 1500 {
		var wg sync.WaitGroup
		wg.Go(func() { _, _, _ = d.Checkpoint(1_000_000), d.Checkpoint(1_000_000), d.Checkpoint(1_000_000) })
		for _, l := range logs {
			wg.Go(func() { _, _ = appendKeyed(t, l, 2, 9), l.SetStart(l.EndOffset()-1) })
		}
		wg.Wait()
		for _, l := range logs {
			if work := forgottenWork(l); work != "" {
				t.Fatalf("round %d: %s has %s; want no work that checkpoints have forgotten", round, l, work)
			}
		}
	}
}
