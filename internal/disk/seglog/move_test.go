package seglog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
)

// moveFixture moves a log from one directory to another while it is being written.
type moveFixture struct {
	t        testing.TB
	from, to *Dir
	log      *Log // the source until the move finishes, and then the copy
	mover    *Move
	all      []byte       // the batches that were appended
	durable  batch.Offset // the recovery point after the last flush
	started  bool         // The move has begun.
}

func (r *moveFixture) open(fsys vfs.FS) (err error) {
	if r.from, err = OpenDir(fsys, "/one", quietOptions); err != nil {
		return err
	}
	r.to, err = OpenDir(fsys, "/two", quietOptions)
	return err
}

func (r *moveFixture) append(n int) error {
	for range n {
		o := r.log.EndOffset()
		b := oneBatch(r.t, o, 3, 1000+int64(o), batch.Epoch(o/30))
		r.all = append(r.all, b...)
		if err := r.log.Append(1_000_000, b); err != nil {
			return err
		}
	}
	return nil
}

func (r *moveFixture) flush() error {
	err := r.log.Flush()
	r.durable = r.log.RecoveryPoint()
	return err
}

// copyAll calls Copy until the copy has caught up.
func (r *moveFixture) copyAll(limit int) error {
	for {
		n, err := r.mover.Copy(1_000_000, limit)
		if n == 0 || err != nil {
			return err
		}
	}
}

func (r *moveFixture) move() (err error) {
	if r.mover, err = r.to.StartMove(r.log); err != nil {
		return err
	}
	r.started = true
	for _, step := range []func() error{
		func() error { _, err := r.mover.Copy(1_000_000, 500); return err },
		func() error { return r.append(3) },
		func() error { return r.copyAll(300) },
		func() error { return r.mover.SyncTarget() },
		func() error { return r.append(2) },
		r.flush,
		func() error { return r.copyAll(1 << 20) },
		r.mover.Finish,
	} {
		if err := step(); err != nil {
			return err
		}
	}
	r.log = r.mover.Target()
	return nil
}

func (r *moveFixture) run(fsys vfs.FS) (err error) {
	if err = r.open(fsys); err != nil {
		return err
	}
	if r.log, err = r.from.Open(Spec{Topic: "t", ID: testID, Config: testConfig()}); err != nil {
		return err
	}
	for _, step := range []func() error{
		func() error { return r.append(30) }, r.flush, r.move, func() error { return r.append(4) }, r.flush,
		func() error { return errors.Join(r.from.Close(1), r.to.Close(1)) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// check opens the directories that a crash has left. The log must be in one of them, or in both if Finish was
// interrupted, with everything that was durable. Another move must then succeed.
func (r *moveFixture) check(fsys vfs.FS) error {
	after := moveFixture{t: r.t}
	if err := after.open(fsys); err != nil {
		return err
	}
	var logs []*Log
	for _, d := range []*Dir{after.to, after.from} {
		if !d.Has("t", 0) {
			continue
		}
		l, err := d.Open(Spec{Topic: "t", ID: testID, Config: testConfig()})
		if err != nil {
			return err
		}
		got := readAll(r.t, l)
		if l.EndOffset() < r.durable || !bytes.HasPrefix(r.all, got) {
			return fmt.Errorf("%s ends at %d, durable up to %d", l.Path(), l.EndOffset(), r.durable)
		}
		logs = append(logs, l)
	}
	if len(logs) == 0 {
		if r.durable > 0 {
			return errors.New("the log is gone")
		}
		return nil
	}
	after.log, after.all = logs[0], readAll(r.t, logs[0])
	if len(logs) > 1 {
		if err := logs[1].Delete(); err != nil {
			return err
		}
	}
	if after.log.dir == after.to {
		after.from, after.to = after.to, after.from
	}
	if err := after.move(); err != nil {
		return fmt.Errorf("move after the crash: %w", err)
	}
	if got := readAll(r.t, after.log); !bytes.Equal(got, after.all) {
		return fmt.Errorf("%d bytes after the move, want %d", len(got), len(after.all))
	}
	return errors.Join(after.from.Close(1), after.to.Close(1))
}

// A full target directory fails the move but not the log. A later move succeeds once there is space.
func TestMoveToAFullDirectory(t *testing.T) {
	t.Parallel()
	for nth := 1; nth < 60; nth++ {
		f := vfstest.NewFaults(vfs.NewMem())
		f.Fail(vfstest.OpWrite, "/two/t-0.", nth, vfstest.Fault{Err: syscall.ENOSPC, Short: nth % 3 * 40, Forever: true})
		r := &moveFixture{t: t}
		err := r.run(f)
		if r.mover != nil && r.log == r.mover.Target() {
			if nth < 10 {
				t.Fatalf("the move took %d writes; want at least 10", nth)
			}
			return
		}
		if !errors.Is(err, syscall.ENOSPC) || !errors.Is(err, ErrMoveTarget) {
			t.Fatalf("write %d fails: the move returned %v; want ENOSPC with ErrMoveTarget", nth, err)
		}
		f.Clear()
		if err := r.append(5); err != nil {
			t.Fatalf("write %d: append to the source: %v", nth, err)
		}
		if r.mover != nil {
			if err := r.mover.Cancel(); err != nil {
				t.Fatalf("write %d fails: Cancel() = %v; want nil", nth, err)
			}
		}
		if err := r.move(); err != nil || !bytes.Equal(readAll(t, r.log), r.all) {
			t.Fatalf("write %d fails: the second move returned %v; want nil, and all batches", nth, err)
		}
	}
	t.Error("the move needs more writes than the test fails")
}

// The copy follows the source's truncations, start offset, aborted transactions, epochs and cleaned offset.
func TestMoveFollowsTheLog(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	r := &moveFixture{t: t}
	if err := r.open(m); err != nil {
		t.Fatal(err)
	}
	var err error
	if r.log, err = r.from.Open(Spec{Topic: "t", ID: testID, Config: testConfig()}); err != nil {
		t.Fatal(err)
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(r.append(60))
	must(r.log.AppendAborted(AbortedTxn{ProducerID: 1, First: 3, Last: 8, LastStable: 9}))
	must(r.log.AppendAborted(AbortedTxn{ProducerID: 2, First: 100, Last: 150, LastStable: 151}))
	must(setCleaned(r.log, 30))
	r.mover, err = r.to.StartMove(r.log)
	must(err)
	must(r.copyAll(700))
	must(r.log.TruncateTo(120)) // as on a follower that was ahead of its new leader
	r.log.AssignEpoch(9, 120)
	for o := batch.Offset(120); o < 180; o += 3 {
		must(r.log.Append(1_000_000, oneBatch(t, o, 3, 5000, 9)))
	}
	must(r.log.AppendAborted(AbortedTxn{ProducerID: 3, First: 123, Last: 161, LastStable: 162}))
	must(r.log.SetStart(25))
	r.log.AssignEpoch(11, 180)
	must(r.copyAll(700))
	want, aborted := readAll(t, r.log), fmt.Sprint(r.log.Aborted(25, 180))
	epochs, _ := r.log.Epochs()
	if lag := r.mover.Lag(); lag != 0 {
		t.Fatalf("Lag() = %d; want 0", lag)
	}
	must(r.mover.SyncTarget())
	must(r.mover.Finish())
	for range 2 { // The second round follows a restart.
		l := r.mover.Target()
		got, _ := l.Epochs()
		if !bytes.Equal(readAll(t, l), want) || l.LocalStart() != 25 || l.CleanedOffset() != 30 ||
			fmt.Sprint(l.Aborted(25, 180)) != aborted || !slices.Equal(got, epochs) {
			t.Fatalf("from %d to %d, cleaned up to %d, aborted %v %v, epochs %v; want %s, %v", l.LocalStart(),
				l.EndOffset(), l.CleanedOffset(), fmt.Sprint(l.Aborted(25, 180)), err, got, aborted, epochs)
		}
		epochs = epochs[:len(epochs)-1] // A restart forgets the epoch of a leader that wrote nothing.
		must(errors.Join(r.from.Close(1), r.to.Close(1)))
		must(r.open(m))
		r.mover.target, err = r.to.Open(Spec{Topic: "t", ID: testID, Config: testConfig()})
		must(err)
	}
	if r.from.Has("t", 0) || len(r.from.UnopenedFutures())+len(r.to.UnopenedFutures()) != 0 {
		t.Error("the source or a future log is left")
	}
}

// Records that were deleted just before the end of a move stay deleted after a kill.
func TestMoveKeepsDeletedRecordsDeleted(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	r := &moveFixture{t: t}
	err := r.open(m)
	if err == nil {
		r.log, err = r.from.Open(Spec{Topic: "t", ID: testID, Config: testConfig()})
	}
	if err := errors.Join(err, r.append(20)); err != nil {
		t.Fatal(err)
	}
	if r.mover, err = r.to.StartMove(r.log); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(r.copyAll(1<<20), r.mover.SyncTarget(), r.log.SetStart(25), r.from.saveCheckpoints(), r.copyAll(1<<20),
		r.mover.Finish()); err != nil {
		t.Fatal(err)
	}
	if err := r.open(m.AfterKill()); err != nil {
		t.Fatal(err)
	}
	l, err := r.to.Open(Spec{Topic: "t", ID: testID, Config: testConfig()})
	if err != nil || l.LocalStart() != 25 || l.EndOffset() != 60 {
		t.Fatalf("Open() = a log from %d to %d, %v; want 25 to 60", l.LocalStart(), l.EndOffset(), err)
	}
}

// A move keeps the start offset of an empty log, and the end offset of a log that ends in a gap.
func TestMoveKeepsOffsetsWithoutRecords(t *testing.T) {
	t.Parallel()
	r := &moveFixture{t: t}
	if err := r.open(vfs.NewMem()); err != nil {
		t.Fatal(err)
	}
	var err error
	if r.log, err = r.from.Open(Spec{Topic: "t", ID: testID, Config: testConfig()}); err != nil {
		t.Fatal(err)
	}
	if err = r.log.TruncateFully(77); err != nil {
		t.Fatal(err)
	}
	if r.mover, err = r.to.StartMove(r.log); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(r.copyAll(100), r.mover.Finish()); err != nil {
		t.Fatal(err)
	}
	l := r.mover.Target()
	if l.LocalStart() != 77 || l.EndOffset() != 77 {
		t.Fatalf("the copy has the offsets %d to %d; want 77 to 77", l.LocalStart(), l.EndOffset())
	}
	if err := errors.Join(l.Append(1, oneBatch(t, 77, 3, 1, 0)), l.Append(1, oneBatch(t, 95, 3, 1, 0)), l.TruncateTo(90)); err != nil {
		t.Fatal(err)
	}
	if r.mover, err = r.from.StartMove(l); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(r.copyAll(100), r.mover.Finish(), r.from.Close(1), r.to.Close(1)); err != nil {
		t.Fatal(err)
	}
	if end := r.mover.Target().EndOffset(); end != 90 {
		t.Errorf("EndOffset() of the copy = %d; want 90", end)
	}
}

// A follower truncates while Copy runs. The removed offsets are not a gap that compaction left: if the copy
// skipped them, it would never get the records that replace them.
func TestMoveOfALogThatIsTruncatedDuringCopy(t *testing.T) {
	t.Parallel()
	r, target := &moveFixture{t: t}, vfstest.NewFaults(vfs.NewMem())
	err := r.open(target)
	if err == nil {
		r.from, err = OpenDir(vfs.NewMem(), "/one", quietOptions) // Its operations are not watched.
	}
	if err == nil {
		r.log, err = r.from.Open(Spec{Topic: "t", ID: testID, Config: testConfig()})
	}
	if err == nil {
		r.mover, err = r.to.StartMove(r.log)
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(r.append(9), r.copyAll(1<<20), r.log.TruncateTo(21)); err != nil {
		t.Fatal(err)
	}
	target.Watch(func(int, vfstest.Op, string) { // This runs while the copy is being truncated to 21.
		if err := r.log.TruncateTo(12); err != nil {
			t.Error(err)
		}
	})
	if _, err := r.mover.Copy(1_000_000, 1<<20); err != nil {
		t.Fatal(err)
	}
	target.Watch(nil)
	if err := errors.Join(r.append(5), r.copyAll(1<<20)); err != nil {
		t.Fatal(err)
	}
	if got, want := readAll(t, r.mover.Target()), readAll(t, r.log); !bytes.Equal(got, want) {
		t.Errorf("the copy has %d of %d bytes, and a lag of %d", len(got), len(want), r.mover.Lag())
	}
}
