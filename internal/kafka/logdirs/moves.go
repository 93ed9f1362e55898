package logdirs

import (
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/quota"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// moves are the replicas on their way to another log directory of this node (KIP-113). A few workers take
// turns at them and copy a piece each time, below one common rate. A copy that has caught up is reported to
// the controller, and once metadata says that the replica lies there it takes the log's place.
type moves struct {
	set    *Set
	wake   chan struct{} // there is something in the queue
	active sync.Map      // *partition.Partition to *move

	mu    sync.Mutex
	queue []*move // whose turn it is
	live  int     // workers
	meter *quota.Meter
}

// move is one replica on its way. What isn't atomic is under mu, which comes before the partition's.
type move struct {
	set      *Set
	p        *partition.Partition
	to       *Dir
	caughtUp atomic.Bool // the copy has caught up once, and is reported to the controller

	mu   sync.Mutex
	copy *seglog.Move
	done bool
}

const (
	moveChunk    = 1 << 20                // bytes copied in one turn
	moveTail     = 256 << 10              // bytes that may be left to copy while nobody can append
	moveRetry    = 10 * time.Second       // until a directory without space is tried again
	movePoll     = 20 * time.Millisecond  // how often something is looked for that takes no more than a moment
	moveThrottle = 500 * time.Millisecond // how long a throttled move sleeps at most: the rate may change
)

func (v *moves) init(s *Set) {
	v.set, v.wake = s, make(chan struct{}, 1)
	w := quota.Window{Samples: 11, Each: time.Second, Prompt: true}
	if s.cfg.Settings != nil {
		n := s.cfg.Settings()
		w.Samples = n.Int(setting.AlterLogDirsReplicationQuotaWindowNum)
		w.Each = n.Duration(setting.AlterLogDirsReplicationQuotaWindowSizeSeconds)
	}
	v.meter = quota.NewMeter(w, 0, 1)
}

// threads is how many moves are worked at, at once.
func (v *moves) threads() int {
	key := setting.NumReplicaAlterLogDirsThreads
	if settings := v.set.cfg.Settings; settings != nil && settings().IsSet(key) {
		return settings().Int(key)
	}
	return len(v.set.dirs)
}

// throttled counts bytes that were copied and returns how long to pause.
func (v *moves) throttled(bytes int) time.Duration {
	rate := int64(math.MaxInt64)
	if v.set.cfg.Settings != nil {
		rate = v.set.cfg.Settings().Int64(setting.ReplicaAlterLogDirsIOMaxBytesPerSecond)
	}
	if rate == math.MaxInt64 {
		return 0
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return min(v.meter.Record(quota.Who{}, float64(bytes), float64(rate), v.set.cfg.Now()), moveThrottle)
}

// push puts a move at the end of the queue.
func (v *moves) push(m *move) {
	v.mu.Lock()
	v.queue = append(v.queue, m)
	v.mu.Unlock()
	select {
	case v.wake <- struct{}{}:
	default:
	}
}

// run starts workers when there is something to do, until the broker stops.
func (v *moves) run() {
	var workers sync.WaitGroup
	defer workers.Wait()
	for {
		select {
		case <-v.set.stop:
			return
		case <-v.wake:
		}
		v.mu.Lock()
		for n := min(v.threads(), v.live+len(v.queue)); v.live < n; v.live++ {
			workers.Go(v.work)
		}
		v.mu.Unlock()
	}
}

// work takes turns at the moves until none is due.
func (v *moves) work() {
	for {
		m := v.next()
		if m == nil {
			return
		}
		switch pause, done := m.advance(); {
		case done:
		case pause == 0:
			v.push(m)
		default:
			time.AfterFunc(pause, func() { v.push(m) })
		}
	}
}

// next takes the first in the queue; nil ends the worker.
func (v *moves) next() *move {
	v.mu.Lock()
	defer v.mu.Unlock()
	select {
	case <-v.set.stop:
		v.queue = nil
	default:
	}
	if len(v.queue) == 0 {
		v.live--
		return nil
	}
	m := v.queue[0]
	v.queue = v.queue[1:]
	return m
}

// startMove starts or resumes moving a replica to a directory, and cancels a move to any other one. The
// caller holds the placement mutex.
func (s *Set) startMove(p *partition.Partition, to *Dir) kerr.Code {
	if p.Offline() {
		return kerr.KafkaStorageError
	}
	if m := s.moves.of(p); m != nil {
		if m.to == to {
			return kerr.None
		}
		m.cancel()
	}
	if DirOf(p) == to {
		return kerr.None
	}
	// The inspection before a start takes a copy without the source's folder for a loss.
	if err := p.Log().SyncFolder(); err != nil {
		s.log.Error("a replica can't be moved", "partition", p.String(), "to", to.path, "error", err)
		DirOf(p).failOnIOError(err)
		return kerr.KafkaStorageError
	}
	if err := to.discardCopyIfCompacted(p); err != nil {
		s.log.Error("cannot remove the copy of an earlier move", "partition", p.String(), "path", to.path,
			"error", err)
		to.failOnIOError(err)
		return kerr.KafkaStorageError
	}
	seg, err := to.disk.Move(p.Log(), func(o batch.Offset) []byte {
		if DirOf(p) != to {
			return nil // the copy has no producers of its own
		}
		return p.LogSpec().Producers(o)
	})
	if err != nil {
		s.log.Error("a replica can't be moved", "partition", p.String(), "to", to.path, "error", err)
		to.failOnIOError(err)
		return kerr.KafkaStorageError
	}
	s.log.Info("moving a replica to another log directory", "partition", p.String(), "from", DirOf(p).path,
		"to", to.path)
	m := &move{set: s, p: p, to: to, copy: seg}
	s.moves.active.Store(p, m) // from here on it isn't compacted
	s.moves.push(m)
	return kerr.None
}

// discardCopyIfCompacted deletes what an interrupted move copied of a compacted log. Compaction may have run
// since, for example while d was offline. The copy would then keep keys whose tombstones it never gets.
func (d *Dir) discardCopyIfCompacted(p *partition.Partition) error {
	name := nameOf(p)
	compacted := p.Config().Log.Compact || p.Log().Cleaned() >= 0
	if !compacted || !slices.Contains(d.disk.Futures(), name) {
		return nil
	}
	return d.disk.DiscardFuture(name.Topic, name.Partition)
}

// advance runs one step, and tells the controller when the copy has caught up.
func (m *move) advance() (pause time.Duration, done bool) {
	ready := m.caughtUp.Load()
	pause, done = m.step()
	if !ready && m.caughtUp.Load() {
		m.set.sendAssignments([]*partition.Partition{m.p}) // No lock is held: the answer may change the placement.
	}
	return pause, done
}

// step does a piece of the move, and tells how long to wait before the next one.
func (m *move) step() (pause time.Duration, done bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.set
	switch {
	case m.done:
		return 0, true
	case m.to.Failed() || m.p.Offline():
		s.log.Error("a replica isn't moved: a log directory is offline", "partition", m.p.String(), "to", m.to.path)
		m.abandon()
		return 0, true
	case !s.cleaner.idle(m.p):
		return movePoll, false
	}
	if pause := s.moves.throttled(0); pause > 0 {
		return pause, false
	}
	end := m.p.LEO()
	n, err := m.copy.Copy(s.cfg.Now().UnixMilli(), moveChunk)
	pause = s.moves.throttled(n)
	// A read also falls short at the end of each segment.
	if err == nil && n < moveTail && m.copy.Target().EndOffset() >= end {
		switch {
		case !m.caughtUp.Swap(true):
			return movePoll, false
		case s.cfg.Image().Directories() && !s.assignmentCurrent(m.p):
			return movePoll, false
		}
		if done, err = m.finish(); done {
			return 0, true
		}
	}
	if err != nil {
		return m.onError(err)
	}
	return pause, false
}

// onError retries the move later or ends it.
func (m *move) onError(err error) (pause time.Duration, done bool) {
	s := m.set
	if errors.Is(err, seglog.ErrClosed) {
		m.abandon()
		return 0, true
	}
	if isTransient(err) {
		s.log.Error("moving a replica failed and is tried again", "partition", m.p.String(), "to", m.to.path,
			"error", err)
		return moveRetry, false
	}
	s.log.Error("a replica can't be moved", "partition", m.p.String(), "to", m.to.path, "error", err)
	if errors.Is(err, seglog.ErrTarget) {
		m.to.failOnIOError(err)
	} else {
		DirOf(m.p).failOnIOError(err)
	}
	m.abandon()
	return 0, true
}

// finish replaces the log with the copy. Appends pause while the last bytes are copied, which is brief
// because the rest is already durable. done is false if too much was left.
func (m *move) finish() (done bool, err error) {
	p := m.p
	var producers []byte
	err = m.whileCaughtUp(func(encode func() []byte) error { producers = encode(); return nil })
	if err != nil {
		return false, ignoreBehind(err)
	}
	if err := m.copy.Settle(producers); err != nil {
		return false, err
	}
	for n := moveTail; n >= moveTail; { // what came while that was made durable
		var err error
		if n, err = m.copy.Copy(m.set.cfg.Now().UnixMilli(), moveChunk); err != nil {
			return false, err
		}
		m.set.moves.throttled(n) // The next step of any move waits for these bytes.
	}
	from := DirOf(p)
	err = m.whileCaughtUp(func(func() []byte) error {
		err := m.copy.Finish()
		if err == nil {
			p.SetLog(m.to, m.copy.Target(), p.HW())
		}
		return err
	})
	if err != nil {
		return false, ignoreBehind(err)
	}
	from.count.Add(-1)
	m.to.count.Add(1)
	m.done = true
	m.set.moves.active.Delete(m.p)
	m.set.log.Info("moved a replica to another log directory", "partition", p.String(), "from", from.path,
		"to", m.to.path)
	return true, nil
}

// errBehind means that too much was appended since the last copy.
var errBehind = errors.New("not caught up")

func ignoreBehind(err error) error {
	if errors.Is(err, errBehind) {
		return nil
	}
	return err
}

// whileCaughtUp copies the last bytes and calls fn, while nothing is appended.
func (m *move) whileCaughtUp(fn func(producers func() []byte) error) error {
	return m.p.Exclusive(func(producers func() []byte) error {
		for range 3 { // batches, the remainder of a segment, an end without records
			n, err := m.copy.Copy(m.set.cfg.Now().UnixMilli(), moveTail)
			if err != nil {
				return err
			}
			if n == 0 && m.copy.Lag() == 0 {
				return fn(producers)
			}
		}
		return errBehind
	})
}

// cancel ends the move, if it isn't over, and removes the copy.
func (m *move) cancel() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.done {
		m.end()
	}
}

// abandon stops a move after a failure. If the source is offline, the copy stays until a restart or cancel:
// the metadata may name the destination, and then only the copy shows that the replica was never there.
func (m *move) abandon() {
	if m.to.Failed() || !m.p.Offline() {
		m.end()
	} else if m.caughtUp.Swap(false) {
		m.set.ScheduleAssignments()
	}
}

// end is cancel under mu.
func (m *move) end() {
	m.done = true
	m.set.moves.active.Delete(m.p)
	if m.caughtUp.Load() { // The controller was told that the replica is in the destination.
		m.set.ScheduleAssignments()
	}
	if err := m.copy.Cancel(); err != nil && !m.to.Failed() {
		m.set.log.Error("the copy of a replica that isn't moved can't be removed", "partition", m.p.String(),
			"path", m.copy.Target().Path(), "error", err)
	}
}

// of returns the move of a partition, or nil.
func (v *moves) of(p *partition.Partition) *move {
	found, _ := v.active.Load(p)
	m, _ := found.(*move)
	return m
}

// resumeMoves continues the moves that the last stop interrupted.
func (s *Set) resumeMoves(parts []*partition.Partition) {
	to := map[seglog.TopicPartition]*Dir{}
	for _, d := range s.online() {
		for _, name := range d.disk.Futures() {
			to[name] = d
		}
	}
	for _, p := range parts {
		if d := to[nameOf(p)]; d != nil {
			_ = s.startMove(p, d) // It logs a failure.
		}
	}
}

// maxPreferredDirs bounds what is remembered for replicas that are not hosted.
const maxPreferredDirs = 10_000

// Move starts moving a replica to the directory at path, or remembers the directory for a replica that is not
// hosted yet. If reassign is set, a move that the controller knows of was cancelled: call ReportAssignments.
func (s *Set) Move(name seglog.TopicPartition, path string) (code kerr.Code, reassign bool) {
	dir, known := s.Find(path)
	switch {
	case !seglog.MoveFits(name.Topic, name.Partition):
		return kerr.InvalidTopicException, false
	case !known:
		return kerr.LogDirNotFound, false
	case dir == nil || dir.Failed():
		return kerr.KafkaStorageError, false
	case dir.Cordoned():
		return kerr.InvalidReplicaAssignment, false
	}
	s.placement.Lock()
	defer s.placement.Unlock()
	if p := s.hosted(name); p != nil {
		previous := s.moves.of(p)
		code = s.startMove(p, dir)
		return code, previous != nil && previous.caughtUp.Load() && s.moves.of(p) != previous
	}
	if s.preferredDirs[name] != nil || len(s.preferredDirs) < maxPreferredDirs {
		s.preferredDirs[name] = dir
	} else {
		s.log.Warn("too many log directories requested for replicas that aren't here", "partition", name.String())
	}
	if s.cfg.Image().Topic(name.Topic).Partition(name.Partition) != nil {
		return kerr.ReplicaNotAvailable, false
	}
	return kerr.UnknownTopicOrPartition, false
}
