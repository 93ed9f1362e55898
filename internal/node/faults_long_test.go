//go:build long

package node

import (
	"fmt"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// A node whose disk stops after any file operation of a history, because the process was killed or the power
// cut, starts again with everything that it acknowledged and had to keep.
func TestFaults_CrashAnywhere(t *testing.T) {
	f := vfstest.NewFaults(emptyDisk(t))
	r := mustBoot(t, f)
	before := f.Ops()
	if err := newLedger().play(r); err != nil {
		t.Fatal(err)
	}
	total := f.Ops() - before
	r.kill(f)
	step := max(total/(14*thorough()), 1)
	for n := 0; n < total+step; n += step {
		crashAt(t, n)
	}
	t.Logf("%d operations, every %d", total, step)
}

func crashAt(t *testing.T, n int) {
	t.Helper()
	m := emptyDisk(t)
	f := vfstest.NewFaults(m)
	r := mustBoot(t, f)
	l := newLedger()
	f.HaltAfter(n)
	_ = l.play(r)
	r.kill(f)
	left := map[string]*vfs.Mem{"killed": m.AfterKill()}
	for _, seed := range []uint64{0, uint64(n) + 2} {
		left[fmt.Sprintf("power cut, seed %d", seed)] = m.AfterPowerLoss(seed)
	}
	for what, fsys := range left {
		l := l.copy()
		again, err := boot(t, fsys)
		if err == nil {
			err = l.check(again, what == "killed")
		}
		if err != nil {
			t.Errorf("operation %d, %s: %v\n%s", n, what, err, again.log)
		}
		if err := again.end(); err != nil {
			t.Errorf("operation %d, %s: stopping: %v", n, what, err)
		}
	}
	if t.Failed() {
		t.FailNow()
	}
}
