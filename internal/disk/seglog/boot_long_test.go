//go:build long

package seglog

import (
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// After a kill only the tail of the log is read. The result is the same as after a power loss that lost
// nothing, when all of the log is read.
func TestKillReadsTheTailOnly(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	writeLargeLog(t, m, 1500) // 30 MB in 4 segments
	want := describeLog(t, m.AfterPowerLoss(1))
	if got := describeLog(t, m.AfterKill()); got != want {
		t.Fatal("the log after a kill differs from the log after a full scan")
	}
	afterKill := &readCountingFS{FS: m.AfterKill()}
	openLog(t, openDir(t, afterKill))
	afterPowerLoss := &readCountingFS{FS: m.AfterPowerLoss(1)}
	openLog(t, openDir(t, afterPowerLoss))
	if afterKill.bytesRead > tailVerifyBytes+1<<20 || afterPowerLoss.bytesRead < 20<<20 {
		t.Fatalf("%d bytes read after a kill, %d after a power loss", afterKill.bytesRead, afterPowerLoss.bytesRead)
	}
	// A batch that was being written is truncated.
	torn := m.AfterKill()
	b, err := vfs.ReadFile(torn, "/data/t-0/"+logdir.SegmentName(lastBase(t, torn))+logdir.SuffixLog)
	if err != nil {
		t.Fatal(err)
	}
	if err := vfs.WriteInPlace(torn, "/data/t-0/"+logdir.SegmentName(lastBase(t, torn))+logdir.SuffixLog, b[:len(b)-9], true); err != nil {
		t.Fatal(err)
	}
	if l := openLog(t, openDir(t, torn)); l.EndOffset() != 1499 {
		t.Fatalf("EndOffset() = %d; want 1499", l.EndOffset())
	}
}

func lastBase(t *testing.T, m *vfs.Mem) batch.Offset {
	all := segmentBases(t, m)
	return all[len(all)-1]
}
