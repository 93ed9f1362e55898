package seglog

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// newMove starts to move a log of several segments, with an aborted transaction.
func newMove(t *testing.T, disk vfs.FS) *moveFixture {
	r := &moveFixture{t: t}
	r.restart(t, disk)
	noErrors(t, r.append(80), r.log.AppendAborted(AbortedTxn{ProducerID: 1, First: 3, Last: 8, LastStable: 9}))
	return r
}

func (r *moveFixture) restart(t *testing.T, disk vfs.FS) {
	noErrors(t, r.open(disk))
	r.log = openLog(t, r.from)
	var err error
	r.mover, err = r.to.StartMove(r.log)
	noErrors(t, err)
}

// describeFolder returns what a move must preserve.
func describeFolder(t *testing.T, l *Log) map[string]string {
	found := map[string]string{"offsets": fmt.Sprint(l.LeaderStart(), l.LocalStart(), l.EndOffset(), l.epochs.entries())}
	files, err := l.dir.fs.ReadDir(l.Path())
	noErrors(t, err)
	for _, f := range files {
		content, _ := vfs.ReadFile(l.dir.fs, l.filePath(f.Name()))
		if ext := filepath.Ext(f.Name()); ext == ".log" || ext == ".snapshot" || ext == ".txnindex" && len(content) > 0 {
			found[f.Name()] = fmt.Sprint(len(content), crc32.ChecksumIEEE(content))
		}
	}
	return found
}

func (r *moveFixture) catchUp(t *testing.T) {
	t.Helper()
	err := errors.Join(r.copyAll(700), r.mover.SyncTarget())
	if errors.Is(err, ErrChanged) { // Recovery has cut one of the source's transaction indexes.
		err = errors.Join(r.copyAll(700), r.mover.SyncTarget())
	}
	noErrors(t, err)
}

func (r *moveFixture) finishAndCompare(t *testing.T) {
	t.Helper()
	r.catchUp(t)
	want := describeFolder(t, r.log)
	noErrors(t, r.mover.Finish())
	if got := describeFolder(t, r.mover.Target()); !maps.Equal(got, want) {
		t.Fatalf("the copy has\n%v, want\n%v", got, want)
	}
}

func TestMoveIndexesAnAbortOnlyWithItsMarker(t *testing.T) {
	t.Parallel()
	r := newMove(t, vfs.NewMem())
	r.catchUp(t)
	marker := r.log.EndOffset() + 3 // the start of the second new batch
	abort := AbortedTxn{ProducerID: 2, First: marker - 3, Last: marker, LastStable: marker + 1}
	noErrors(t, r.append(2), r.log.AppendAborted(abort))
	for _, want := range []bool{false, true} {
		_, err := r.mover.Copy(1_000_000, 1)
		active := r.mover.target.active()
		indexed, loadErr := active.txn.load(active)
		noErrors(t, err, loadErr)
		if slices.Contains(indexed, abort) != want {
			t.Fatalf("a copy that ends at %d has the aborts %v", r.mover.target.EndOffset(), indexed)
		}
	}
}

func TestResumedMoveCopiesOnlyWhatIsMissing(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	r := newMove(t, disk)
	noErrors(t, r.copyAll(700))
	copied := len(r.all)
	noErrors(t, r.append(1))
	r.restart(t, disk.AfterKill())
	if n, err := r.mover.Copy(1, 1<<20); err != nil || n != len(r.all)-copied {
		t.Errorf("copied %d bytes, want %d: %v", n, len(r.all)-copied, err)
	}
	r.finishAndCompare(t)
}

// Apache's broker and earlier releases roll a future log wherever it is full.
func TestMoveResumesFromAFutureLogWithOtherSegments(t *testing.T) {
	t.Parallel()
	for _, segmentBytes := range []int64{500, 1 << 20} {
		disk := vfs.NewMem()
		r := newMove(t, disk)
		future, config := r.mover.Target(), testConfig()
		config.SegmentBytes = segmentBytes
		future.SetConfig(config)
		future.isFuture.Store(false)
		noErrors(t, (&moveFixture{t: t, log: future}).append(50))
		disk = disk.AfterKill()
		r.restart(t, disk)
		r.finishAndCompare(t)
		if targetHasStray(disk) {
			t.Errorf("segments of %d bytes: the copy of a healthy log was kept as a stray", segmentBytes)
		}
	}
}

func targetHasStray(disk vfs.FS) bool {
	folders, _ := disk.ReadDir("/two")
	return slices.ContainsFunc(folders, func(f fs.DirEntry) bool { return strings.HasSuffix(f.Name(), "-stray") })
}

func TestFutureLogIsKeptIfItsSourceHasLostRecordsSince(t *testing.T) {
	t.Parallel()
	for _, loss := range []string{"hole", "segment"} {
		disk := vfs.NewMem()
		r := newMove(t, disk)
		r.catchUp(t)
		noErrors(t, r.from.Checkpoint(1))
		second := r.log.segments()[1].filePath(".log")
		if loss == "hole" {
			editFile(t, disk, second, func(b []byte) []byte { return bytes.Replace(b, []byte("value 70"), []byte("VALUE 70"), 1) })
			noErrors(t, r.log.ScrubRange(0, r.log.EndOffset()))
		} else {
			noErrors(t, disk.Remove(second))
		}
		disk = disk.AfterKill()
		r.restart(t, disk)
		r.finishAndCompare(t)
		if !targetHasStray(disk) {
			t.Errorf("%s: the only intact copy of offset 70 is gone", loss)
		}
	}
}

func TestMoveCopiesDamageBeforeTheLogStart(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	r := newMove(t, disk)
	editFile(t, disk, r.log.segments()[0].filePath(".log"), func(b []byte) []byte {
		return bytes.Replace(b, []byte("value 7"), []byte("VALUE 7"), 1)
	})
	noErrors(t, r.log.SetStart(25))
	r.finishAndCompare(t)
}

func TestSourceIsVerifiedBeforeItsFutureLogIsDiscarded(t *testing.T) {
	t.Parallel()
	for _, damaged := range []bool{false, true} {
		disk := vfs.NewMem()
		r := newMove(t, disk)
		r.log.compaction.setCleaned(0) // A compacted log is copied again after a restart.
		r.catchUp(t)
		noErrors(t, r.from.Close(1), r.to.Close(1))
		if damaged {
			editFile(t, disk, r.log.segments()[1].filePath(".log"), func(b []byte) []byte {
				return bytes.Replace(b, []byte("value 70"), []byte("VALUE 70"), 1)
			})
		}
		r.restart(t, disk)
		r.finishAndCompare(t)
		if kept := targetHasStray(disk); kept != damaged {
			t.Errorf("the source is damaged: %v, but the earlier copy was kept: %v", damaged, kept)
		}
	}
}

func TestMoveSkipsInvalidBytesAfterASegmentsLastBatch(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	r := newMove(t, disk)
	noErrors(t, r.from.Close(1), r.to.Close(1))
	editFile(t, disk, r.log.segments()[1].filePath(".log"), func(b []byte) []byte { return append(b, b[:40]...) })
	r.restart(t, disk)
	r.catchUp(t)
	noErrors(t, r.mover.Finish())
	if !bytes.Equal(readAll(t, r.mover.Target()), r.all) {
		t.Error("the copy has other batches than its source")
	}
}

// watchedOpens calls before for each file that is opened.
type watchedOpens struct {
	vfs.FS
	before func(name string)
}

func (w *watchedOpens) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	w.before(name)
	return w.FS.OpenFile(name, flag, perm)
}

func TestMoveKeepsARepairOfTheChunkThatItIsCopying(t *testing.T) {
	t.Parallel()
	disk := &watchedOpens{vfs.NewMem(), func(string) {}}
	r := newMove(t, disk)
	editFile(t, disk, r.log.segments()[0].filePath(".log"), func(b []byte) []byte {
		return bytes.Replace(b, []byte("value 7"), []byte("VALUE 7"), 1)
	})
	noErrors(t, r.log.ScrubRange(0, 9))
	hole, copied := r.log.Holes()[0], r.mover.Target().active()
	copied.closeFiles()
	disk.before = func(name string) {
		if name == copied.filePath(".log") && r.log.InHole(7) {
			_, err := r.log.Splice(hole, r.all[hole.Pos:hole.End])
			noErrors(t, err)
		}
	}
	r.finishAndCompare(t)
	readAll(t, r.mover.Target())
}

func TestResumedMoveReplacesSnapshotsThatAPowerLossHasTorn(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		disk := vfs.NewMem()
		r := newMove(t, disk)
		noErrors(t, r.copyAll(700), r.from.Checkpoint(1), r.to.Checkpoint(1), r.mover.copyDerivedFiles())
		r.restart(t, disk.AfterPowerLoss(seed))
		r.finishAndCompare(t)
	}
}
