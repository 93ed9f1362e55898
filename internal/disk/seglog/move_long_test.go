//go:build long

package seglog

import (
	"errors"
	"math"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// A power loss or a kill after any file operation of a move loses nothing that was durable.
func TestMoveSurvivesACrashAtEveryStep(t *testing.T) {
	t.Parallel()
	for n := 0; ; n++ {
		m := vfs.NewMem()
		f := vfstest.NewFaults(m)
		f.HaltAfter(n)
		r := &moveFixture{t: t}
		err := r.run(f)
		if err != nil && !errors.Is(err, vfstest.ErrHalted) {
			t.Fatalf("halted at operation %d: run() = %v; want nil or ErrHalted", n, err)
		}
		for seed := range uint64(5) {
			if err := r.check(m.AfterPowerLoss(seed)); err != nil {
				t.Fatalf("crash after operation %d, seed %d: %v", n, seed, err)
			}
		}
		if r.started { // A kill loses no writes, flushed or not.
			r.durable = 90
		}
		if err := r.check(m.AfterKill()); err != nil {
			t.Fatalf("killed after operation %d: %v", n, err)
		}
		if err == nil {
			t.Logf("%d operations", n)
			return
		}
	}
}

// After a kill, only the tail of a copy is verified, even if there was no checkpoint since the move began.
func TestKillWhileCopyingReadsTheTailOnly(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	writeLargeLog(t, m, 800) // 16 MB
	m = m.AfterKill()
	var fsys vfs.FS = m
	for _, maxRead := range []int{math.MaxInt, tailVerifyBytes + 3<<20} {
		counted := &readCountingFS{FS: fsys}
		to, err := OpenDir(counted, "/two", quietOptions)
		if err != nil {
			t.Fatal(err)
		}
		from := openLog(t, openDir(t, fsys))
		c := testConfig()
		c.SegmentBytes, c.IndexBytes = 8<<20, 1<<20
		from.SetConfig(c)
		mv, err := to.StartMove(from)
		if err != nil {
			t.Fatal(err)
		}
		if counted.bytesRead > maxRead {
			t.Errorf("%d bytes were read; want at most %v", counted.bytesRead, maxRead)
		}
		for mv.Lag() > 0 {
			if _, err := mv.Copy(1_000_000, 1<<20); err != nil {
				t.Fatal(err)
			}
		}
		fsys = m.AfterKill()
	}
}
