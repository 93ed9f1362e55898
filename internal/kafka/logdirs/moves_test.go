package logdirs

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// mover is a broker with two log directories in memory and no sockets, and the controller that it tells where
// its replicas lie. Nothing in it moves by itself.
type mover struct {
	t     testing.TB
	img   *meta.Image
	set   *Set
	acked batch.Offset
	now   time.Time

	configs []string // of the topic, at the next start
}

var moverDirs = []meta.UUID{{1, 15: 1}, {2, 15: 2}}

func newMover(t testing.TB) *mover {
	m := &mover{t: t, now: time.UnixMilli(1_000_000)}
	m.img = meta.Empty()
	m.commit(
		&record.FeatureLevel{Name: meta.FeatureMetadata, Level: meta.LatestMetadataVersion},
		&record.RegisterBroker{BrokerID: 1, BrokerEpoch: 7, LogDirs: moverDirs},
		&record.Topic{Name: "t", TopicID: topicID("t")},
		&record.Partition{
			TopicID: topicID("t"), Leader: 1, Replicas: []record.NodeID{1}, ISR: []record.NodeID{1},
			Directories: []record.UUID{moverDirs[0]},
		})
	return m
}

func (m *mover) commit(recs ...record.Metadata) *meta.Delta {
	var raw [][]byte
	for _, r := range recs {
		raw = append(raw, record.AppendMetadata(nil, r, r.Latest()))
	}
	img, d, err := m.img.Apply(m.img.Offset+1, 1, 1, raw)
	if err != nil {
		m.t.Fatal(err)
	}
	m.img = img
	return d
}

func (m *mover) toController(req kmsg.Request, reply func(kmsg.Response)) {
	for _, d := range req.(*kmsg.AssignReplicasToDirsRequest).Directories {
		c := record.NewPartitionChange()
		c.TopicID, c.Directories = topicID("t"), []record.UUID{d.ID}
		m.commit(c)
		m.part().SetRole(m.img.Topic("t").Partitions[0], true)
	}
	reply(kmsg.NewPtrAssignReplicasToDirsResponse())
}

// start opens the directories on a file system. An error is that of a machine that is off.
func (m *mover) start(fsys vfs.FS) error {
	s, err := openSet(Config{
		Paths: []string{"/one", "/two"}, IDs: moverDirs, FS: fsys, ToController: m.toController,
		Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return m.now },
		Image: func() *meta.Image { return m.img },
	}, func(string) *partition.Config { return smallSegments(m.t, 600, m.configs...) })
	if err != nil {
		return err
	}
	m.set = s
	s.SetStraysAside()
	return nil
}

func (m *mover) part() *partition.Partition { return m.set.cfg.Table().Topic("t").Partition(0) }

// append appends batches of an idempotent producer, as long as that goes.
func (m *mover) append(n int) bool {
	for range n {
		seq := int32(m.acked)
		b, err := batch.Build(nil, batch.Meta{ProducerID: 5, BaseSequence: seq, BaseTimestamp: m.now.UnixMilli()}, []batch.Record{
			{Value: fmt.Appendf(nil, "value %d", m.acked)},
		})
		if err != nil {
			m.t.Fatal(err)
		}
		a := m.part().AppendClient(b, partition.AppendOptions{AcksAll: true, NowMs: m.now.UnixMilli()}, new(partition.Notifications))
		if a.Code != kerr.None {
			return false
		}
		if a.Base != m.acked {
			m.t.Fatalf("record %d got offset %d", m.acked, a.Base)
		}
		m.acked++
	}
	return true
}

// finish takes turns at the move, and writes meanwhile, until it is over or nothing goes any more.
func (m *mover) finish() bool {
	for range 100 {
		mv := m.set.moves.of(m.part())
		if mv == nil {
			return true
		}
		if _, over := mv.advance(); !over && !m.append(1) {
			return false
		}
	}
	return false
}

// left lists the directories that are there once everything is removed that was deleted.
func (m *mover) left(fsys vfs.FS) (places []string) {
	m.now = m.now.Add(time.Hour)
	m.set.Checkpoint()
	for _, dir := range []string{"/one", "/two"} {
		list, _ := fsys.ReadDir(dir)
		for _, e := range list {
			if e.IsDir() {
				places = append(places, dir+"/"+e.Name())
			}
		}
	}
	return places
}

// check reads the log and looks for others.
func (m *mover) check(fsys vfs.FS) error {
	p := m.part()
	if p.Offline() || p.LEO() < m.acked || p.HW() < m.acked {
		return fmt.Errorf("ends at %d of %d", p.LEO(), m.acked)
	}
	next := batch.Offset(0)
	err := p.Log().Visit(0, func(v batch.View) error {
		if v.BaseOffset() != next {
			return fmt.Errorf("offset %d after %d", v.BaseOffset(), next)
		}
		next = v.LastOffset() + 1
		return nil
	})
	left := m.left(fsys)
	if i := slices.IndexFunc(left, func(path string) bool { return strings.HasSuffix(path, "-stray") }); i >= 0 {
		if _, err := fsys.Stat(left[i] + "/.kalda_switching"); err == nil { // The source of an interrupted move.
			left = slices.Delete(left, i, i+1)
		}
	}
	if len(left) != 1 || left[0] != p.Log().Path() {
		return errors.Join(err, fmt.Errorf("the log is in %s and there is %v", p.Log().Path(), left))
	}
	return err
}

// A broker that is killed after any file operation of a move has all it acknowledged, ends the move after the
// restart, knows its producers, and leaves at most a stray where the log was. A power cut may take what
// wasn't synced, and a move that has just begun.
func TestKilledWhileMoving(t *testing.T) {
	t.Run("killed", func(t *testing.T) { killWhileMoving(t, true, (*vfs.Mem).Kill) })
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("power cut ", seed), func(t *testing.T) {
			killWhileMoving(t, false, func(m *vfs.Mem) *vfs.Mem { return m.Crash(seed) })
		})
	}
}

func killWhileMoving(t *testing.T, keepsAll bool, kill func(*vfs.Mem) *vfs.Mem) {
	for n := 0; ; n++ {
		m, disk := newMover(t), vfs.NewMem()
		f := vfs.NewFaults(disk)
		f.HaltAfter(n)
		err := m.start(f)
		began, over, synced := false, false, batch.Offset(0)
		if err == nil && m.append(30) {
			if m.set.Checkpoint(); m.part().Log().RecoveryPoint() == 30 {
				synced = 30
			}
			began = m.set.startMove(m.part(), m.set.dirs[1]) == kerr.None
			over = began && m.finish() && m.append(1)
		}
		disk = kill(disk)
		if err := m.start(disk); err != nil {
			t.Fatalf("killed after operation %d: %v", n, err)
		}
		end := m.part().LEO()
		if end < synced || end < m.acked && keepsAll {
			t.Fatalf("killed after operation %d: ends at %d", n, end)
		}
		m.acked = end // what was written and not acknowledged may be there
		if !m.finish() || !m.append(3) {
			t.Fatalf("killed after operation %d: the move doesn't end", n)
		}
		if err := m.check(disk); err != nil {
			t.Fatalf("killed after operation %d: %v", n, err)
		}
		if began && keepsAll && DirOf(m.part()) != m.set.dirs[1] {
			t.Fatalf("killed after operation %d: the move was forgotten", n)
		}
		if over {
			t.Logf("%d operations", n)
			return
		}
	}
}

// A topic that was deleted while its node was down, in the middle of a move, leaves its log, and no copy of it.
func TestDeletedWhileMoving(t *testing.T) {
	m, disk := newMover(t), vfs.NewMem()
	if err := m.start(disk); err != nil || !m.append(30) {
		t.Fatal(err)
	}
	if code := m.set.startMove(m.part(), m.set.dirs[1]); code != kerr.None {
		t.Fatal(code)
	}
	m.set.moves.of(m.part()).advance()
	m.commit(&record.RemoveTopic{TopicID: topicID("t")})
	disk = disk.Kill()
	if err := m.start(disk); err != nil {
		t.Fatal(err)
	}
	if left := m.left(disk); len(left) != 1 || !strings.HasPrefix(left[0], "/one/t-0.") ||
		!strings.HasSuffix(left[0], "-stray") {
		t.Error(left)
	}
}

// Producers try again and again when a disk is full: each minute says so once.
func TestFullDiskIsToldOnce(t *testing.T) {
	m, f := newMover(t), vfs.NewFaults(vfs.NewMem())
	if err := m.start(f); err != nil || !m.append(3) {
		t.Fatal(err)
	}
	var said strings.Builder
	m.set.log = slog.New(slog.NewTextHandler(&said, nil))
	f.Fail(vfs.OpWrite, "/one/t-0/", 1, vfs.Fault{Err: syscall.ENOSPC, Forever: true})
	for minute := range 3 {
		for range 20 {
			if m.append(1) {
				t.Fatal("appended to a full disk")
			}
		}
		if n := strings.Count(said.String(), "append failed"); n != minute+1 {
			t.Fatalf("said %d times in %d minutes", n, minute+1)
		}
		m.now = m.now.Add(time.Minute)
	}
	f.Clear()
	if !m.append(1) {
		t.Error("there is space again")
	}
}

// A move that goes on after a restart is ready before the node has registered. The controller hears of it then.
func TestMoveReadyBeforeRegistration(t *testing.T) {
	m := newMover(t)
	if err := m.start(vfs.NewMem()); err != nil || !m.append(3) {
		t.Fatal(err)
	}
	m.set.caughtUp.Store(false)
	if code := m.set.startMove(m.part(), m.set.dirs[1]); code != kerr.None {
		t.Fatal(code)
	}
	for range 5 {
		if mv := m.set.moves.of(m.part()); mv != nil {
			mv.advance()
		}
	}
	if at, _ := m.set.assignedDirID(m.part()); at != moverDirs[0] {
		t.Errorf("the controller was told %s", at)
	}
	m.set.SetStraysAside()
	if !m.finish() || DirOf(m.part()) != m.set.dirs[1] {
		t.Error("the move doesn't end")
	}
}

func TestMoveWaitsForSpace(t *testing.T) {
	m, disk := newMover(t), vfs.NewMem()
	f := vfs.NewFaults(disk)
	if err := m.start(f); err != nil || !m.append(30) {
		t.Fatal(err)
	}
	if code := m.set.startMove(m.part(), m.set.dirs[1]); code != kerr.None {
		t.Fatal(code)
	}
	f.Fail(vfs.OpWrite, "-future/", 3, vfs.Fault{Err: syscall.ENOSPC, Forever: true})
	if m.finish() || m.set.moves.of(m.part()) == nil || m.set.dirs[1].Failed() || !m.append(10) {
		t.Fatal("a full directory should hold up the move, and nothing else")
	}
	f.Clear()
	if !m.finish() {
		t.Fatal("the move doesn't end")
	}
	if err := m.check(disk); err != nil {
		t.Fatal(err)
	}
}

// A directory that fails ends the move; the log stays.
func TestMoveToAFailingDirectory(t *testing.T) {
	m, disk := newMover(t), vfs.NewMem()
	f := vfs.NewFaults(disk)
	if err := m.start(f); err != nil || !m.append(30) {
		t.Fatal(err)
	}
	m.set.startMove(m.part(), m.set.dirs[1])
	f.Fail(vfs.OpWrite, "-future/", 3, vfs.Fault{Err: syscall.EIO, Forever: true})
	if !m.finish() || !m.set.dirs[1].Failed() || DirOf(m.part()) != m.set.dirs[0] || !m.append(10) {
		t.Fatal("the directory should be offline, and the log where it was")
	}
	if code := m.set.startMove(m.part(), m.set.dirs[1]); code != kerr.KafkaStorageError {
		t.Error(code)
	}
}

// A short read at the end of a segment does not mean that the copy has caught up. The controller would
// place the replica in a directory that has only a part of it.
func TestMoveIsReportedOnlyWhenTheCopyHasCaughtUp(t *testing.T) {
	m := newMover(t)
	if err := m.start(vfs.NewMem()); err != nil || !m.append(30) {
		t.Fatal(err)
	}
	m.set.startMove(m.part(), m.set.dirs[1])
	mv := m.set.moves.of(m.part())
	for over := false; !over; {
		_, over = mv.advance()
		if at, _ := m.set.assignedDirID(m.part()); at == moverDirs[1] && mv.copy.Lag() > 0 {
			t.Fatalf("reported with %d offsets missing", mv.copy.Lag())
		}
	}
}

// The metadata names the destination before a move ends. If the source fails then, neither the copy nor an
// empty log may replace it: they lack acknowledged records, whose offsets would be used again (KAFKA-16234).
func TestSourceFailsAfterAMoveWasReported(t *testing.T) {
	for name, whileRunning := range map[string]bool{"while running": true, "at the next start": false} {
		t.Run(name, func(t *testing.T) {
			m, disk := newMover(t), vfs.NewMem()
			if err := m.start(disk); err != nil || !m.append(30) {
				t.Fatal(err)
			}
			m.set.startMove(m.part(), m.set.dirs[1])
			mv := m.set.moves.of(m.part())
			for !mv.caughtUp.Load() {
				mv.advance()
			}
			m.append(5)
			if whileRunning {
				m.set.dirs[0].failed.Store(true)
				if mv.advance(); !m.set.assignmentsPending.Load() {
					t.Error("the controller is not told soon that the replica stays in the failed directory")
				}
				if _, err := disk.Stat(mv.copy.Target().Path()); err != nil ||
					!strings.HasSuffix(mv.copy.Target().Path(), "-future") {
					t.Error("the copy is gone, so a start without the source would take the replica for new", err)
				}
			}

			disk = disk.Kill()
			faults := vfs.NewFaults(disk)
			faults.Fail(vfs.OpAny, "/one", 1, vfs.Fault{Err: syscall.EIO, Forever: true})
			if err := m.start(faults); err != nil {
				t.Fatal(err)
			}
			if p := m.part(); !p.Offline() {
				t.Fatalf("serves %d of %d records", p.LEO(), m.acked)
			}

			disk = disk.Kill()
			if err := m.start(disk); err != nil || !m.finish() {
				t.Fatal("the move doesn't end after the repair", err)
			}
			if err := m.check(disk); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// Compaction leaves a log alone while it is moved: of a key that was deleted meanwhile the copy could keep an
// old value.
func TestNoCompactionWhileMoving(t *testing.T) {
	m := newMover(t)
	if err := m.start(vfs.NewMem()); err != nil {
		t.Fatal(err)
	}
	p := m.part()
	rules := *p.Config()
	rules.Log.Compact, rules.Compact.MinDirty = true, 0
	p.SetConfig(&rules)
	clean := func() bool {
		s := m.set.cleaner.settings()
		return m.set.cleaner.cleanOne(&s)
	}
	for i := range 60 {
		mustAppend(t, p, keyed(t, batch.NoProducer(0, 0, 1), "key", fmt.Sprint(i)))
	}
	if code := m.set.startMove(p, m.set.dirs[1]); code != kerr.None || clean() {
		t.Fatal("compacted while it is moved", code)
	}
	for over := false; !over; {
		_, over = m.set.moves.of(p).advance()
	}
	if !clean() || p.Log().Cleaned() <= 0 {
		t.Error("not compacted after the move")
	}
	if values, n := fold(t, p); values["key"] != "59" || n > 30 {
		t.Errorf("%v of %d records", values, n)
	}
}

// The source is compacted while the destination of its move is offline. The old copy has a key whose
// tombstone is gone.
func TestResumedMoveKeepsDeletedKeysDeleted(t *testing.T) {
	m, disk := newMover(t), vfs.NewMem()
	start := func(fsys vfs.FS) {
		if err := m.start(fsys); err != nil {
			t.Fatal(err)
		}
	}
	appendAndRoll := func(value string) {
		mustAppend(t, m.part(), keyed(t, batch.NoProducer(0, 0, 1), "deleted", value))
		for i := range 30 {
			mustAppend(t, m.part(), keyed(t, batch.NoProducer(0, 0, 1), "other", fmt.Sprint(i)))
		}
	}
	start(disk)
	appendAndRoll("old")
	m.set.startMove(m.part(), m.set.dirs[1])
	m.set.moves.of(m.part()).step()
	m.set.Checkpoint()

	disk = disk.Kill()
	faults := vfs.NewFaults(disk)
	faults.Fail(vfs.OpAny, "/two", 1, vfs.Fault{Err: syscall.EIO, Forever: true})
	start(faults)
	m.part().SetConfig(smallSegments(t, 600, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0"))
	appendAndRoll("-")
	for range 3 {
		settings := m.set.cleaner.settings()
		m.set.cleaner.cleanOne(&settings)
		m.now = m.now.Add(48 * time.Hour)
	}
	want, records := fold(t, m.part())

	start(disk.Kill())
	for over := false; !over; {
		_, over = m.set.moves.of(m.part()).advance()
	}
	if got, n := fold(t, m.part()); got["deleted"] != want["deleted"] || n != records {
		t.Errorf("after the move: %v in %d records, want %v in %d", got, n, want, records)
	}
}

// A broker that is killed after any file operation of a compaction has each key's newest value after the restart,
// and compacts the log then.
func TestKilledWhileCompacting(t *testing.T) {
	compacting := func(m *mover) {
		rules := *m.part().Config()
		rules.Log.Compact, rules.Compact.MinDirty = true, 0
		m.part().SetConfig(&rules)
	}
	clean := func(m *mover) bool {
		s := m.set.cleaner.settings()
		return m.set.cleaner.cleanOne(&s)
	}
	for n := 0; ; n++ {
		m, disk := newMover(t), vfs.NewMem()
		f := vfs.NewFaults(disk)
		if err := m.start(f); err != nil {
			t.Fatal(err)
		}
		compacting(m)
		for i := range 60 {
			value := fmt.Sprint(i)
			if i%9 == 0 {
				value = "-"
			}
			mustAppend(t, m.part(), keyed(t, batch.NoProducer(0, 0, 1), fmt.Sprint("key ", i%7), value))
		}
		want, _ := fold(t, m.part())
		end := m.part().LEO()
		f.HaltAfter(n)
		over := clean(m)
		if err := m.start(disk.Kill()); err != nil {
			t.Fatalf("killed after operation %d: %v", n, err)
		}
		compacting(m)
		for _, when := range []string{"after the restart", "compacted again"} {
			if got, _ := fold(t, m.part()); !maps.Equal(got, want) || m.part().LEO() != end {
				t.Fatalf("killed after operation %d, %s: %v up to %d, want %v up to %d", n, when, got, m.part().LEO(),
					want, end)
			}
			clean(m)
		}
		if over {
			t.Logf("%d operations", n)
			return
		}
	}
}

func TestMoveIsCancelled(t *testing.T) {
	m, disk := newMover(t), vfs.NewMem()
	if err := m.start(disk); err != nil || !m.append(30) {
		t.Fatal(err)
	}
	m.set.startMove(m.part(), m.set.dirs[1])
	mv := m.set.moves.of(m.part())
	for !mv.caughtUp.Load() {
		mv.advance()
	}
	if at := m.img.Topic("t").Partition(0).Dirs[0]; at != moverDirs[1] {
		t.Fatalf("the controller thinks that the log is about to be in %s", at)
	}
	m.set.startMove(m.part(), m.set.dirs[0])
	m.set.ReportAssignments()
	if _, over := mv.advance(); !over || m.set.moves.of(m.part()) != nil || !m.append(10) {
		t.Error("the move goes on")
	}
	if at := m.img.Topic("t").Partition(0).Dirs[0]; at != moverDirs[0] {
		t.Errorf("the controller thinks that the log is in %s", at)
	}
	if err := m.check(disk); err != nil {
		t.Fatal(err)
	}
}

// The operator has accepted the loss of a move's source, before the metadata named the destination. The copy
// has the only records that are left. It is served, unless other replicas have a compacted log: it may hold
// keys that they have deleted.
func TestCopyOutlivesItsSource(t *testing.T) {
	for name, replicated := range map[string]bool{"only replica": false, "compacted and replicated": true} {
		t.Run(name, func(t *testing.T) {
			m, disk := newMover(t), vfs.NewMem()
			if err := m.start(disk); err != nil || !m.append(30) {
				t.Fatal(err)
			}
			m.set.startMove(m.part(), m.set.dirs[1])
			mv := m.set.moves.of(m.part())
			mv.advance()
			served, strays := mv.copy.Target().EndOffset(), 0
			if replicated {
				c := record.NewPartitionChange()
				c.TopicID, c.Replicas = topicID("t"), []record.NodeID{1, 2}
				c.Directories = []record.UUID{moverDirs[0], {3, 15: 3}}
				m.commit(c)
				m.configs, served, strays = []string{"cleanup.policy=compact"}, 0, 1
			}
			disk = disk.Kill()
			if err := errors.Join(disk.Rename("/one/t-0", "/lost"), m.start(disk)); err != nil {
				t.Fatal(err)
			}
			if m.part().LEO() != served || m.set.moves.of(m.part()) != nil {
				t.Errorf("serves %d records, want %d and no move that truncates the copy", m.part().LEO(), served)
			}
			if left := m.left(disk); strings.Count(fmt.Sprint(left), "-stray") != strays {
				t.Errorf("left %v, want %d strays", left, strays)
			}
		})
	}
}

// The inspection refuses a start that finds a copy without its source, so a power cut must not leave that.
func TestPowerCutLeavesNoCopyWithoutItsSource(t *testing.T) {
	for seed := range uint64(20) {
		m, disk := newMover(t), vfs.NewMem()
		if err := m.start(disk); err != nil {
			t.Fatal(err)
		}
		m.set.startMove(m.part(), m.set.dirs[1])
		mv := m.set.moves.of(m.part())
		mv.advance()
		disk = disk.Crash(seed)
		_, copyErr := disk.Stat(mv.copy.Target().Path())
		if _, err := disk.Stat("/one/t-0"); err != nil && copyErr == nil {
			t.Errorf("seed %d: only the copy is left", seed)
		}
	}
}

// The last piece of a log counts against the rate too. For a small log that is all of it.
func TestMoveOfASmallLogIsThrottled(t *testing.T) {
	m := newMover(t)
	if err := m.start(vfs.NewMem()); err != nil || !m.append(3) {
		t.Fatal(err)
	}
	rate := map[string]string{"replica.alter.log.dirs.io.max.bytes.per.second": "100"}
	m.set.cfg.Settings = func() config.Scope { return defaults().With(config.Dynamic{Broker: rate}) }
	m.set.startMove(m.part(), m.set.dirs[1])
	mv, began := m.set.moves.of(m.part()), m.now
	for pause, over := mv.advance(); !over; pause, over = mv.advance() {
		m.now = m.now.Add(pause)
	}
	if took := m.now.Sub(began); took < 2*time.Second || DirOf(m.part()) != m.set.dirs[1] {
		t.Errorf("over 200 bytes at 100 a second took %v, and are in %s", took, DirOf(m.part()).path)
	}
}
