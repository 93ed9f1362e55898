//go:build long

package logdirs

import (
	"fmt"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// A broker that is killed after any file operation of a move keeps all acknowledged records and its producer
// state. It finishes the move after the restart, and leaves at most a stray in the source directory. A power
// cut may lose unsynced records, and a move that has only just begun.
func TestKilledWhileMoving(t *testing.T) {
	t.Run("killed", func(t *testing.T) { killWhileMoving(t, true, (*vfs.Mem).AfterKill) })
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("power cut ", seed), func(t *testing.T) {
			killWhileMoving(t, false, func(m *vfs.Mem) *vfs.Mem { return m.AfterPowerLoss(seed) })
		})
	}
}

func killWhileMoving(t *testing.T, keepsAll bool, kill func(*vfs.Mem) *vfs.Mem) {
	for n := 0; ; n++ {
		m, disk := newMoveFixture(t), vfs.NewMem()
		f := vfstest.NewFaults(disk)
		f.HaltAfter(n)
		err := m.start(f)
		began, done, synced := false, false, batch.Offset(0)
		if err == nil && m.append(30) {
			if m.set.Checkpoint(); m.partition().Log().RecoveryPoint() == 30 {
				synced = 30
			}
			began = m.set.startMove(m.partition(), m.set.dirs[1]) == kerr.None
			done = began && m.runMove() && m.append(1)
		}
		disk = kill(disk)
		if err := m.start(disk); err != nil {
			t.Fatalf("killed after operation %d: %v", n, err)
		}
		end := m.partition().LEO()
		if end < synced || end < m.acked && keepsAll {
			t.Fatalf("killed after operation %d: ends at %d", n, end)
		}
		m.acked = end // Records that were written but not acknowledged may have survived.
		if !m.runMove() || !m.append(3) {
			t.Fatalf("killed after operation %d: the move did not finish", n)
		}
		if err := m.verify(disk); err != nil {
			t.Fatalf("killed after operation %d: %v", n, err)
		}
		if began && keepsAll && DirOf(m.partition()) != m.set.dirs[1] {
			t.Fatalf("killed after operation %d: the move was forgotten", n)
		}
		if done {
			t.Logf("%d operations", n)
			return
		}
	}
}
