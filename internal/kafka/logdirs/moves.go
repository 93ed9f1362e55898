package logdirs

import (
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/quota"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// moveQueue holds the replicas that are being moved to another log directory of this node (KIP-113). A few
// workers take moves from the queue in turn and copy one chunk each time, within one shared rate limit.
type moveQueue struct {
	set    *Set
	wake   chan struct{} // signals that a move was queued
	active sync.Map      // *partition.Partition to *move
	locked sync.Map      // *partition.Partition to a channel that is closed at the release; see lockReplica

	mu    sync.Mutex
	queue []*move      // moves that are ready for their next step
	meter *quota.Meter // measures the combined copy rate, for throttleDelay
}

// move is the move of one replica. It has three phases:
//  1. The log is copied to the future log while appends continue.
//  2. When the future log has caught up, the destination is reported to the controller.
//  3. When the metadata names the destination, the future log replaces the log.
//
// mu guards the fields after it. It is taken before the partition's mutex.
type move struct {
	set      *Set
	p        *partition.Partition
	to       *Dir
	caughtUp atomic.Bool // set from phase 2 on

	mu        sync.Mutex
	future    *seglog.Move
	done      bool
	shortages int // how often the destination has lacked space
}

const (
	moveChunkBytes  = 1 << 20                // bytes copied in one step
	moveTailBytes   = 256 << 10              // most bytes for one copy while appends are blocked
	moveRetryDelay  = 10 * time.Second       // wait after a transient error, such as a full disk
	movePollDelay   = 20 * time.Millisecond  // wait for the cleaner or the metadata
	maxMoveThrottle = 500 * time.Millisecond // longest pause of a throttled move, as the rate may change
	maxMoveWorkers  = 1024
)

func (q *moveQueue) init(s *Set) {
	q.set, q.wake = s, make(chan struct{}, 1)
	settings := s.cfg.Settings()
	q.meter = quota.NewMeter(quota.Window{
		Samples:        settings.Int(setting.AlterLogDirsReplicationQuotaWindowNum),
		SampleLength:   settings.Duration(setting.AlterLogDirsReplicationQuotaWindowSizeSeconds),
		NoInitialBurst: true,
	}, 1)
}

// start starts the workers.
func (q *moveQueue) start() {
	workers := len(q.set.dirs)
	if settings := q.set.cfg.Settings(); settings.IsSet(setting.NumReplicaAlterLogDirsThreads) {
		workers = settings.Int(setting.NumReplicaAlterLogDirsThreads)
	}
	for range min(workers, maxMoveWorkers) {
		q.set.wg.Go(q.work)
	}
}

// throttleDelay counts bytes that were copied and returns how long to pause.
func (q *moveQueue) throttleDelay(bytes int) time.Duration {
	rate := q.set.cfg.Settings().Int64(setting.ReplicaAlterLogDirsIOMaxBytesPerSecond)
	if rate == math.MaxInt64 {
		return 0
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return min(q.meter.Record(quota.Account{}, float64(bytes), float64(rate), q.set.cfg.Now()), maxMoveThrottle)
}

// push puts a move at the end of the queue.
func (q *moveQueue) push(m *move) {
	q.mu.Lock()
	q.queue = append(q.queue, m)
	q.mu.Unlock()
	clock.Wake(q.wake)
}

// work advances queued moves one step at a time, until the broker stops.
func (q *moveQueue) work() {
	for m := q.pop(); m != nil; m = q.pop() {
		switch pause, done := m.advance(); {
		case done:
		case pause == 0:
			q.push(m)
		default:
			time.AfterFunc(pause, func() { q.push(m) })
		}
	}
}

// pop waits for the first move of the queue, and removes it. It returns nil once the broker stops.
func (q *moveQueue) pop() *move {
	for !q.set.stopped() {
		q.mu.Lock()
		if len(q.queue) > 0 {
			m := q.queue[0]
			q.queue = q.queue[1:]
			q.mu.Unlock()
			clock.Wake(q.wake) // There may be work for another worker.
			return m
		}
		q.mu.Unlock()
		select {
		case <-q.set.stop:
		case <-q.wake:
		}
	}
	return nil
}

// startMove starts or resumes moving a replica to a directory, and cancels a move to any other one. The
// caller has called lockReplica.
func (s *Set) startMove(p *partition.Partition, to *Dir) kerr.Code {
	if p.Offline() {
		return kerr.KafkaStorageError
	}
	if m := s.moves.lookup(p); m != nil {
		if m.to == to {
			return kerr.None
		}
		m.cancel()
	}
	if DirOf(p) == to {
		return kerr.None
	}
	future, err := to.disk.StartMove(p.Log())
	if err != nil {
		s.reportMoveError(p, to, err)
		return kerr.KafkaStorageError
	}
	s.log.Info("moving a replica to another log directory", "partition", p.String(), "from", DirOf(p).path,
		"to", to.path)
	m := &move{set: s, p: p, to: to, future: future}
	s.moves.active.Store(p, m) // From now on the cleaner skips the log.
	s.moves.push(m)
	return kerr.None
}

// reportMoveError logs the error that ends a move, and passes it to the directory that has caused it.
func (s *Set) reportMoveError(p *partition.Partition, to *Dir, err error) {
	s.log.Error("cannot move a replica to another log directory", "partition", p.String(), "to", to.path, "error", err)
	if errors.Is(err, seglog.ErrMoveTarget) {
		to.failOnIOError(err)
	} else {
		DirOf(p).failOnIOError(err)
	}
}

// advance calls step once, and reports the destination to the controller when the future log has caught up.
func (m *move) advance() (pause time.Duration, done bool) {
	wasCaughtUp := m.caughtUp.Load()
	pause, done = m.step()
	if !wasCaughtUp && m.caughtUp.Load() {
		// No lock may be held during this call, because the controller's answer may cause a metadata update that
		// takes the placement lock.
		m.set.sendAssignments([]*partition.Partition{m.p})
	}
	return pause, done
}

// step copies one chunk, or finishes the move. It returns how long to wait before the next step.
func (m *move) step() (pause time.Duration, done bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.set
	switch {
	case m.done:
		return 0, true
	case m.to.Failed() || m.p.Offline():
		s.log.Error("stopped moving a replica because a log directory is offline", "partition", m.p.String(), "to", m.to.path)
		m.abandon()
		return 0, true
	case m.to.Stalled() || DirOf(m.p).Stalled(): // The worker is needed for other directories.
		return healthInterval, false
	case !s.cleaner.isUnclaimed(m.p):
		return movePollDelay, false
	}
	if pause := s.moves.throttleDelay(0); pause > 0 {
		return pause, false
	}
	if err := m.checkSpace(); err != nil {
		return m.onError(err)
	}
	end := m.p.LEO()
	n, err := m.future.Copy(s.cfg.Now().UnixMilli(), moveChunkBytes)
	pause = s.moves.throttleDelay(n)
	// A short read alone does not mean that the future log has caught up: it also occurs at the end of a
	// segment.
	if err == nil && n < moveTailBytes && m.future.Target().EndOffset() >= end {
		switch {
		case !m.caughtUp.Swap(true):
			return movePollDelay, false
		case s.cfg.Image().RecordsDirectories() && !s.isAssignmentCurrent(m.p):
			return movePollDelay, false
		}
		err = m.finish()
	}
	if err != nil && !errors.Is(err, seglog.ErrChanged) {
		return m.onError(err)
	}
	return pause, m.done
}

// onError retries the move later or ends it.
func (m *move) onError(err error) (pause time.Duration, done bool) {
	s := m.set
	if errors.Is(err, seglog.ErrClosed) {
		m.abandon()
		return 0, true
	}
	destinationFull := errors.Is(err, seglog.ErrMoveTarget) && vfs.LacksSpace(err)
	if destinationFull || errors.Is(err, errNoSpace) {
		return m.waitForSpace(err), false
	}
	if isTransient(err) {
		s.log.Error("moving a replica failed and will be retried", "partition", m.p.String(), "to", m.to.path,
			"error", err)
		return moveRetryDelay, false
	}
	s.reportMoveError(m.p, m.to, err)
	m.abandon()
	return 0, true
}

// finish replaces the log with the future log. Appends are blocked while the last bytes are copied, which is
// brief because the rest is already durable. It returns seglog.ErrChanged if too much remains to be copied.
func (m *move) finish() error {
	if err := m.future.SyncTarget(); err != nil {
		return err
	}
	for n := moveTailBytes; n >= moveTailBytes; { // Copy what was appended during the sync.
		var err error
		if n, err = m.future.Copy(m.set.cfg.Now().UnixMilli(), moveChunkBytes); err != nil {
			return err
		}
		m.set.moves.throttleDelay(n) // This only counts the bytes. The next step of any move pauses for them.
	}
	from := DirOf(m.p)
	if err := m.p.WithWritesBlocked(m.switchLogs); err != nil {
		return err
	}
	from.partitionCount.Add(-1)
	m.to.partitionCount.Add(1)
	m.done = true
	m.set.moves.active.Delete(m.p)
	m.set.log.Info("moved a replica to another log directory", "partition", m.p.String(), "from", from.path,
		"to", m.to.path)
	return nil
}

// switchLogs copies the last bytes and makes the future log the partition's log. Appends are blocked.
func (m *move) switchLogs() error {
	// Three calls of Copy allow for new batches on both sides of a roll, and for finding no more.
	for range 3 {
		n, err := m.future.Copy(m.set.cfg.Now().UnixMilli(), moveTailBytes)
		if err != nil {
			return err
		}
		if n > 0 {
			continue
		}
		if err := m.future.Finish(); err != nil {
			return err
		}
		m.p.SetLog(m.to, m.future.Target(), m.p.HW())
		return nil
	}
	return seglog.ErrChanged
}

// cancel ends the move and deletes the future log, unless the move is already done.
func (m *move) cancel() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.done {
		m.cancelLocked()
	}
}

// abandon stops a move after a failure. If the source is offline, the future log is kept until the broker
// restarts or cancel is called. The reason is that the metadata may already name the destination directory,
// and then only the future log shows that the move did not finish, and that the real log is still in the
// source directory.
func (m *move) abandon() {
	if m.to.Failed() || !m.p.Offline() {
		m.cancelLocked()
	} else if m.caughtUp.Swap(false) {
		m.set.ScheduleAssignmentReport()
	}
}

// cancelLocked is cancel for a caller that holds mu.
func (m *move) cancelLocked() {
	m.done = true
	m.set.moves.active.Delete(m.p)
	if m.caughtUp.Load() { // The controller was told that the replica is in the destination.
		m.set.ScheduleAssignmentReport()
	}
	if err := m.future.Cancel(); err != nil && !m.to.Failed() {
		m.set.log.Error("cannot remove the future log of a cancelled move", "partition", m.p.String(),
			"path", m.future.Target().Path(), "error", err)
	}
}

// lookup returns the active move of a partition, or nil.
func (q *moveQueue) lookup(p *partition.Partition) *move {
	found, _ := q.active.Load(p)
	m, _ := found.(*move)
	return m
}

// lockReplica keeps others from starting or cancelling a move of p. Both can wait for a disk, so each replica
// has a lock of its own. It is taken after the placement lock, and before move.mu.
func (q *moveQueue) lockReplica(p *partition.Partition) (unlock func()) {
	released := make(chan struct{})
	for {
		holder, held := q.locked.LoadOrStore(p, released)
		if !held {
			break
		}
		<-holder.(chan struct{})
	}
	return func() {
		q.locked.Delete(p)
		close(released)
	}
}

// involves reports whether p has a move, or one is being started or cancelled.
func (q *moveQueue) involves(p *partition.Partition) bool {
	_, locked := q.locked.Load(p)
	return locked || q.lookup(p) != nil
}

// cancelMove cancels the move of a removed replica, if it has one.
func (s *Set) cancelMove(p *partition.Partition) {
	unlock := s.moves.lockReplica(p)
	defer unlock()
	if m := s.moves.lookup(p); m != nil {
		m.cancel()
	}
}

// resumeMoves continues the moves that the last stop interrupted.
func (s *Set) resumeMoves(parts []*partition.Partition) {
	destinations := map[ident.TopicPartition]*Dir{}
	for _, d := range s.onlineDirs() {
		for _, name := range d.disk.UnopenedFutures() {
			destinations[name] = d
		}
	}
	for _, p := range parts {
		if d := destinations[nameOf(p)]; d != nil {
			unlock := s.moves.lockReplica(p)
			_ = s.startMove(p, d) // startMove logs a failure itself.
			unlock()
		}
	}
}

// maxPreferredDirs bounds the size of Set.preferredDirs.
const maxPreferredDirs = 10_000

// Move starts moving a replica to the directory at path, or remembers the directory for a replica that is not
// hosted yet. mustReport is true if Move has cancelled an earlier move whose destination was already reported
// to the controller. The caller must then call ReportAssignments.
func (s *Set) Move(name ident.TopicPartition, path string) (code kerr.Code, mustReport bool) {
	dir, known := s.Find(path)
	switch {
	case !seglog.FutureNameFits(name.Topic, name.Partition):
		return kerr.InvalidTopicException, false
	case !known:
		return kerr.LogDirNotFound, false
	case dir == nil || dir.Failed():
		return kerr.KafkaStorageError, false
	case dir.Cordoned():
		return kerr.InvalidReplicaAssignment, false
	}
	s.placementMu.Lock()
	if p := s.hostedPartition(name); p != nil {
		s.placementMu.Unlock()
		return s.moveHosted(p, dir)
	}
	defer s.placementMu.Unlock()
	if s.preferredDirs[name] != nil || len(s.preferredDirs) < maxPreferredDirs {
		s.preferredDirs[name] = dir
	} else {
		s.log.Warn("ignoring the log directory requested for a replica that this broker does not have yet: too many such requests are already remembered", "partition", name.String())
	}
	if s.cfg.Image().Topic(name.Topic).Partition(name.Partition) != nil {
		return kerr.ReplicaNotAvailable, false
	}
	return kerr.UnknownTopicOrPartition, false
}

// moveHosted is Move for a hosted replica. It fails if a directory that the request needs does not respond.
func (s *Set) moveHosted(p *partition.Partition, to *Dir) (code kerr.Code, mustReport bool) {
	if !s.moves.involves(p) && DirOf(p) == to {
		return kerr.None, false
	}
	dirs := []partition.Dir{p.Dir(), to}
	previous := s.moves.lookup(p)
	if previous != nil {
		dirs = append(dirs, previous.to)
	}
	code, ok := partition.UnlessStalled(func() kerr.Code {
		unlock := s.moves.lockReplica(p)
		defer unlock()
		if s.hostedPartition(nameOf(p)) != p {
			return kerr.ReplicaNotAvailable
		}
		return s.startMove(p, to)
	}, dirs...)
	if !ok {
		return kerr.KafkaStorageError, false
	}
	return code, previous != nil && previous.caughtUp.Load() && s.moves.lookup(p) != previous
}
