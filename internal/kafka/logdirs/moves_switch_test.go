package logdirs

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/record"
)

// Whatever interrupts a move, and whichever directory is offline at the following starts, no start serves a
// log that lacks acknowledged records. A start with both directories serves all records.
func TestNoStartServesAStaleFolder(t *testing.T) {
	broken := vfstest.Fault{Err: syscall.EIO, Forever: true}
	causes := map[string]func(f *vfstest.Faults, n int){
		"power cut":         func(f *vfstest.Faults, n int) { f.HaltAfter(n) },
		"source fails":      func(f *vfstest.Faults, n int) { f.Fail(vfstest.OpAny, "/one", n, broken) },
		"destination fails": func(f *vfstest.Faults, n int) { f.Fail(vfstest.OpAny, "/two", n, broken) },
		"renames are refused": func(f *vfstest.Faults, n int) {
			f.Fail(vfstest.OpRename, "/t-0", n, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
		},
	}
	for name, cause := range causes {
		for _, offline := range [][]string{{"/one", "/two", ""}, {"/two", "/one", ""}, {"/one", ""}} {
			t.Run(fmt.Sprint(name, offline), func(t *testing.T) {
				for n, undisturbed := 1, false; !undisturbed; n++ {
					m, disk := newMoveFixture(t), vfs.NewMem()
					m.configs = []string{"flush.messages=1"}
					faults := vfstest.NewFaults(disk)
					if err := m.start(faults); err != nil || !m.append(3) {
						t.Fatal(err)
					}
					m.set.startMove(m.partition(), m.set.dirs[1])
					cause(faults, n)
					moved := m.runMove() && DirOf(m.partition()) == m.set.dirs[1]
					undisturbed = moved && m.append(1) && len(faults.Hits()) == 0
					if !moved && !m.partition().Offline() && m.partition().LEO() == m.acked {
						m.append(1)
					}
					if err := m.restartWithout(disk, offline, uint64(n)); err != nil {
						t.Fatalf("from operation %d: %v", n, err)
					}
				}
			})
		}
	}
}

// restartWithout cuts the power and starts once for each entry of offline, which is the directory that
// fails then, or "". Each run appends a record if it can. The metadata keeps naming the first directory,
// which is also the one that ZooKeeper mode prefers.
func (m *moveFixture) restartWithout(disk *vfs.Mem, offline []string, seed uint64) error {
	for i, dir := range offline {
		c := record.NewPartitionChange()
		c.TopicID, c.Directories = topicID("t"), slices.Clone(moveDirIDs[:1])
		m.commit(c)
		disk = disk.AfterPowerLoss(seed)
		faults := vfstest.NewFaults(disk)
		if dir != "" {
			faults.Fail(vfstest.OpAny, dir, 1, vfstest.Fault{Err: syscall.EIO, Forever: true})
		}
		if err := m.start(faults); err != nil {
			return err
		}
		if m.partition().Offline() && dir != "" {
			continue
		}
		if end := m.partition().LEO(); end < m.acked {
			return fmt.Errorf("start %d serves %d of %d records", i+1, end, m.acked)
		}
		if m.acked = m.partition().LEO(); !m.append(1) {
			return fmt.Errorf("start %d accepts no append", i+1)
		}
	}
	return nil
}

// A topic is deleted and created again while its directory is offline. When that returns, the old topic's
// folder does not show where the new log is, which would then start empty.
func TestFolderOfAnOlderTopicDoesNotPlaceTheLog(t *testing.T) {
	for _, offline := range [][]string{{""}, {"/two", ""}} {
		m, disk := newMoveFixture(t), vfs.NewMem()
		m.configs = []string{"flush.messages=1"}
		if err := m.start(disk); err != nil || !m.append(3) {
			t.Fatal(err)
		}
		if m.set.startMove(m.partition(), m.set.dirs[1]); !m.runMove() {
			t.Fatal("the move did not finish")
		}
		older := seglog.Spec{Topic: "t", ID: topicID("older"), Config: seglog.DefaultConfig()}
		l, err := m.set.dirs[0].disk.Open(older)
		if err != nil || errors.Join(l.CreateOnDisk(), l.Flush()) != nil {
			t.Fatal(err)
		}
		if err := m.restartWithout(disk, offline, 1); err != nil {
			t.Errorf("without %q: %v", offline, err)
		}
	}
}

// The source of a move is missing, and the only folder with its name belongs to an older topic. A move that
// resumed from a new, empty log would truncate the future log.
func TestFolderOfAnOlderTopicDoesNotHideAFutureLog(t *testing.T) {
	t.Run("a log", func(t *testing.T) { startBesideOlderTopic(t, "") })
	t.Run("a future log", func(t *testing.T) { startBesideOlderTopic(t, "."+strings.Repeat("0", 32)+"-future") })
}

// startCaughtUpMove starts on a disk, appends three records, and copies them to /two without ending the move.
func (m *moveFixture) startCaughtUpMove(disk vfs.FS) *move {
	if err := m.start(disk); err != nil || !m.append(3) {
		m.t.Fatal(err)
	}
	m.set.startMove(m.partition(), m.set.dirs[1])
	mv := m.set.moves.lookup(m.partition())
	for !mv.caughtUp.Load() {
		mv.advance()
	}
	return mv
}

func startBesideOlderTopic(t *testing.T, suffix string) {
	m, disk := newMoveFixture(t), vfs.NewMem()
	m.configs = []string{"flush.messages=1"}
	mv := m.startCaughtUpMove(disk)
	if err := errors.Join(mv.future.SyncTarget(), m.partition().Log().Delete()); err != nil {
		t.Fatal(err)
	}
	older := seglog.Spec{Topic: "t", ID: topicID("older"), Config: seglog.DefaultConfig()}
	if l, err := m.set.dirs[0].disk.Open(older); err != nil || errors.Join(l.CreateOnDisk(), l.Flush()) != nil {
		t.Fatal(err)
	}
	disk = disk.AfterPowerLoss(1)
	if suffix != "" { // The metadata does not name the right future log either.
		change := record.NewPartitionChange()
		change.TopicID, change.Directories = topicID("t"), moveDirIDs[:1]
		m.commit(change)
		if err := disk.Rename("/one/t-0", "/one/t-0"+suffix); err != nil {
			t.Fatal(err)
		}
	}
	if err := m.start(disk); err != nil {
		t.Fatal(err)
	}
	if end := m.partition().LEO(); end != m.acked {
		t.Errorf("the log has %d of %d records", end, m.acked)
	}
}

// startAfterRecreation interrupts a move to /two of a log that starts at offset 2. The topic is then deleted
// and created again in the directory with the given index, while the broker is down.
func startAfterRecreation(t *testing.T, dir int) (*moveFixture, *vfs.Mem) {
	m, disk := newMoveFixture(t), vfs.NewMem()
	mv := m.startCaughtUpMove(disk)
	if err := errors.Join(m.partition().Log().SetStart(2), mv.future.Target().SetStart(2)); err != nil {
		t.Fatal(err)
	}
	m.set.Checkpoint()
	if err := m.partition().Log().Delete(); err != nil { // as if only /two had been offline during the deletion
		t.Fatal(err)
	}
	m.commit(&record.RemoveTopic{TopicID: topicID("t")})
	m.commit(&record.Topic{Name: "t", TopicID: topicID("newer")}, &record.Partition{
		TopicID: topicID("newer"), Leader: 1, Replicas: []record.NodeID{1}, ISR: []record.NodeID{1},
		Directories: []record.UUID{moveDirIDs[dir]},
	})
	m.acked, disk = 0, disk.AfterKill()
	if err := m.start(disk); err != nil {
		t.Fatal(err)
	}
	return m, disk
}

// The broker is killed before the new log's first append or checkpoint.
func TestNewLogDoesNotInheritTheCheckpointsOfAFutureLog(t *testing.T) {
	m, disk := startAfterRecreation(t, 1)
	m.set.createFolder(m.partition())
	DirOf(m.partition()).checkpointNewLogs()
	if err := m.start(disk.AfterKill()); err != nil {
		t.Fatal(err)
	}
	if start, end := m.partition().LogStart(), m.partition().LEO(); start != 0 || end != 0 {
		t.Errorf("the log has offsets %d to %d, want none", start, end)
	}
}

func TestFutureLogOfAnOlderTopicBecomesAStray(t *testing.T) {
	for dir := range moveDirIDs {
		m, disk := startAfterRecreation(t, dir)
		if m.set.moves.lookup(m.partition()) != nil {
			t.Errorf("directory %d: the new topic is being moved", dir)
		}
		left := m.remainingFolders(disk)
		if !slices.ContainsFunc(left, func(path string) bool { return strings.HasSuffix(path, "-stray") }) {
			t.Errorf("directory %d: no stray in %v", dir, left)
		}
	}
}
