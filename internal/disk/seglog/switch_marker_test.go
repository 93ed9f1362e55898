package seglog

import (
	"errors"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/survey"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/logdir"
)

// Whichever step of Move.Finish fails, a folder that will not take the next records has the marker.
func TestOnlyTheCurrentFolderLosesItsSwitchMarker(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		op                vfstest.Op
		path              string
		moved, bothMarked bool // bothMarked: the current folder keeps its marker too.
	}{
		"mark of the copy":     {op: vfstest.OpOpen, path: "-future/" + logdir.FileSwitchMarker},
		"mark of the source":   {op: vfstest.OpOpen, path: "/one/t-0/" + logdir.FileSwitchMarker},
		"rename of the copy":   {op: vfstest.OpRename, path: "/two/t-0"},
		"removal of the mark":  {op: vfstest.OpRemove, path: logdir.FileSwitchMarker, moved: true, bothMarked: true},
		"rename of the source": {op: vfstest.OpRename, path: "/one/t-0", moved: true},
	} {
		disk, r := vfs.NewMem(), &moveFixture{t: t}
		f := vfstest.NewFaults(disk)
		err := r.open(f)
		if err != nil {
			t.Fatal(err)
		}
		r.log = openLog(t, r.from)
		appendBatches(t, r.log, 5)
		if r.mover, err = r.to.StartMove(r.log); err != nil || errors.Join(r.copyAll(1<<20), r.mover.SyncTarget()) != nil {
			t.Fatal("cannot copy", err)
		}
		f.Fail(c.op, c.path, 1, vfstest.Fault{Err: syscall.EIO, Forever: true})
		if err := r.mover.Finish(); (err == nil) != c.moved {
			t.Fatalf("%s: Finish() = %v; want success: %t", name, err, c.moved)
		}
		current, other := r.from, r.to
		if c.moved {
			current, other = other, current
		}
		marked := survey.Folder(disk, current.path+"/t-0").HasSwitchMarker
		if marked != c.bothMarked || other.Has("t", 0) && !other.MayBeStale("t", 0) {
			t.Errorf("%s: the current folder is marked: %v; the other: %v", name, marked, other.MayBeStale("t", 0))
		}
	}
}

func TestSwitchMarkerOfAClosedFolderSurvivesAPowerCut(t *testing.T) {
	t.Parallel()
	disk, f := vfs.NewMem(), &logdir.Folder{Path: "/t-0"}
	if err := survey.CreateSwitchMarker(disk, f); err == nil {
		t.Error("marked a folder that does not exist")
	}
	if err := errors.Join(vfs.MakeDir(disk, f.Path, 0o755), survey.CreateSwitchMarker(disk, f)); err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(8) {
		if !survey.Folder(disk.AfterPowerLoss(seed), f.Path).HasSwitchMarker {
			t.Errorf("seed %d: the mark is lost", seed)
		}
	}
}
