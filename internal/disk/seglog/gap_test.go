package seglog

import (
	"os"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/logdir"
)

// Recovery tells a power loss from compaction by the checkpoint and the boot file, which may not be written
// yet.
func TestPowerCutLeavesNoGapBeforeACheckpoint(t *testing.T) {
	t.Parallel()
	spec := Spec{Topic: "t", Config: DefaultConfig()}
	spec.Config.Compact, spec.Config.SegmentBytes = true, 400
	open := func(disk *vfs.Mem) *Log {
		l, err := openDir(t, disk).Open(spec)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	checkpointed := func(disk *vfs.Mem) *Log {
		l := open(disk)
		if appendBatches(t, l, 1); l.dir.Checkpoint(1) != nil {
			t.Fatal("the checkpoint failed")
		}
		return l
	}
	for name, write := range map[string]func(*vfs.Mem) *vfs.Mem{
		"new log": func(disk *vfs.Mem) *vfs.Mem {
			appendBatches(t, open(disk), 12)
			return disk
		},
		"after an I/O error": func(disk *vfs.Mem) *vfs.Mem {
			checkpointed(disk).dir.MarkFailed()
			disk = disk.AfterKill()
			appendBatches(t, open(disk), 12)
			return disk
		},
		"lost by an I/O error": func(disk *vfs.Mem) *vfs.Mem {
			l := checkpointed(disk)
			synced := l.active().size.Load()
			appendBatches(t, l, 12)
			l.dir.MarkFailed()
			f, err := disk.OpenFile(l.segments()[0].filePath(logdir.SuffixLog), os.O_RDWR, 0)
			if err != nil || f.Truncate(synced) != nil || disk.SyncDir(l.dir.path) != nil {
				t.Fatal("cannot truncate the segment", err)
			}
			return disk
		},
	} {
		for seed := range uint64(100) {
			l := open(write(vfs.NewMem()).AfterPowerLoss(seed))
			next := l.LocalStart()
			for _, s := range l.segments() {
				if s.base != next {
					t.Fatalf("%s, seed %d: a gap from offset %d to %d", name, seed, next, s.base)
				}
				var err error
				files := folderCleanup{fs: l.dir.fs, folder: &l.folder}
				name := logdir.SegmentName(s.base) + logdir.SuffixLog
				if next, err = files.endOffsetOfFile(name, s.base); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}
