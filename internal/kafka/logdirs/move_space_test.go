package logdirs

import (
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// withQuota is a file system whose limit shows only when a write fails.
type withQuota struct{ vfs.FS }

func (withQuota) Space(string) (total, usable int64) { return 1 << 40, 1 << 40 }

func TestMoveThatDoesNotFitGivesItsSpaceBack(t *testing.T) {
	for _, quota := range []bool{false, true} {
		m, disk := newMoveFixture(t), vfs.NewMem()
		fsys := vfs.FS(disk)
		if quota {
			fsys = withQuota{disk}
		}
		if err := m.start(fsys); err != nil || !m.append(200) {
			t.Fatal(err)
		}
		m.set.startMove(m.partition(), m.set.dirs[1])
		free := disk.Usage().Bytes / 3
		disk.SetLimit(vfs.Usage{Bytes: disk.Usage().Bytes + free})
		for waits := 0; waits < 3; {
			pause, done := m.set.moves.lookup(m.partition()).advance()
			if done {
				t.Fatal("the move has ended")
			}
			if pause < moveRetryDelay {
				continue
			}
			waits++
			if _, usable := disk.Space("/two"); usable < free*3/4 {
				t.Fatalf("quota %t: a waiting move leaves %d of %d bytes free", quota, usable, free)
			}
		}
		disk.SetLimit(vfs.Usage{})
		if !m.runMove() {
			t.Fatal("the move did not finish")
		}
		if err := m.verify(disk); err != nil {
			t.Error(err)
		}
	}
}
