//go:build long

package ensemble

import (
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// TestPowerCut cuts the power at the disk operations of a scripted history that includes snapshots.
// Afterwards the acknowledged writes are there, and the server accepts more.
func TestPowerCut(t *testing.T) {
	history := []string{"snapCount=6", "txnLogSizeLimitInKb=2", "preAllocSize=4"}
	all := vfstest.NewFaults(vfs.NewMem())
	s := serveOn(t, all, testConfig(t, "/d", history...))
	createUntilFailure(s.Addr(), 0, 30)
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	total := all.Ops()
	for cut := 1; cut < total; cut++ {
		mem := vfs.NewMem()
		faults := vfstest.NewFaults(mem)
		faults.HaltAfter(cut)
		acked, asked := 0, 0
		if s, err := startOn(faults, testConfig(t, "/d", history...)); err == nil {
			acked, asked = createUntilFailure(s.Addr(), 0, 30)
			_ = s.Stop()
		}
		s, err := startOn(mem.AfterPowerLoss(uint64(cut)), testConfig(t, "/d", history...))
		if err != nil {
			t.Fatalf("cut at %d of %d: %v", cut, total, err)
		}
		n := checkCreated(t, s, acked, asked)
		if more, _ := createUntilFailure(s.Addr(), n, 3); more != n+3 {
			t.Errorf("cut at %d: %d writes after it", cut, more-n)
		}
		if err := s.Stop(); err != nil || t.Failed() {
			t.Fatalf("cut at %d of %d: %v", cut, total, err)
		}
	}
}
