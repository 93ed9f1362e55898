package broker

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/server/partition"
)

// sharedPartition is a partition as one share group sees it, at the partition's leader: which records are
// with whom. What is decided about records is remembered by the share coordinator before it holds.
type sharedPartition struct {
	g     *shareGroups
	key   share.Key
	p     *Partition
	epoch int32 // of the leadership that it belongs to

	mu     sync.Mutex
	core   *share.Partition // nil until the state was read
	read   *share.Answer    // and not used yet
	state  int32            // the state's epoch
	code   kerr.Code        // why there is no state
	failed time.Time        // since when
	before kerr.Code        // code of the last attempt, until there is an answer
	gone   bool
	timer  *time.Timer // for locks that are over
	due    time.Time   // when it fires; zero: it won't

	waits   partition.Waiters // fetches that want records that others have
	changes atomic.Uint64     // counts what they may have waited for
	calling atomic.Bool       // one of them was called, and will call the next

	metrics SharePartitionMetrics
}

// shareRetry is the pause after a share coordinator couldn't say or remember something.
const shareRetry = time.Second

func newSharedPartition(g *shareGroups, group string, p *Partition) *sharedPartition {
	return &sharedPartition{
		g: g, p: p, epoch: p.LeaderEpoch(), key: share.Key{Group: group, TopicID: p.ID(), Partition: p.Number()},
	}
}

// leads tells whether this node still leads the partition, and in the same epoch.
func (s *sharedPartition) leads() bool { return s.p.IsLeader() && s.epoch == s.p.LeaderEpoch() }

// load asks the share coordinator for what it remembers.
func (s *sharedPartition) load() {
	began := time.Now()
	s.g.b.keep(&s.key, &share.Read{Key: s.key, LeaderEpoch: s.epoch}, func(out *share.Answer) {
		s.mu.Lock()
		if out.Code == kerr.None {
			s.read = out
			s.g.b.m.ShareLoad.ObserveDuration(time.Since(began))
		} else {
			s.code = stateFailure("read", out).code
			s.failed = time.Now()
		}
		s.mu.Unlock()
		s.wake()
	})
}

// stateFailure is what a share coordinator's refusal means to a member of the group.
func stateFailure(what string, out *share.Answer) shareOutcome {
	message := out.Message
	if message == "" {
		message = stateMessage(what+" share group state", out.Code)
	}
	message = "Error in " + what + " state RPC. " + message
	switch out.Code {
	case kerr.FencedStateEpoch, kerr.FencedLeaderEpoch:
		return shareOutcome{kerr.NotLeaderOrFollower, message}
	case kerr.CoordinatorNotAvailable:
		return shareOutcome{kerr.CoordinatorNotAvailable, message}
	}
	return shareOutcome{kerr.UnknownServerError, message}
}

// stale tells that it must be made anew.
func (s *sharedPartition) stale() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.gone || s.epoch != s.p.LeaderEpoch() || s.code != kerr.None && time.Since(s.failed) > shareRetry
}

// trouble is why there is no state.
func (s *sharedPartition) trouble() kerr.Code {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.code
}

// retire ends it: whoever comes to it late gets nothing.
func (s *sharedPartition) retire() {
	s.mu.Lock()
	s.gone = true
	if s.timer != nil {
		s.timer.Stop()
	}
	s.mu.Unlock()
	s.wake()
}

// wake makes all members that wait look again.
func (s *sharedPartition) wake() {
	s.changes.Add(1)
	s.waits.WakeAll()
}

// offer calls one of them: there is something to be had.
func (s *sharedPartition) offer() {
	s.changes.Add(1)
	s.waits.Wake(math.MaxInt32)
}

// pass is for who waited and doesn't any more, whether it was called or not: the next is called if there is
// something left. An append that finds somebody called leaves the others alone, so this looks after the call
// has ended.
func (s *sharedPartition) pass(q partition.Isolation) {
	s.calling.Store(false)
	if s.waits.Len() == 0 {
		return
	}
	s.mu.Lock()
	left := false
	if !s.gone && s.core != nil {
		from, ok := s.core.Next()
		left = ok && batch.Offset(from) < s.p.Bound(q)
	}
	s.mu.Unlock()
	if left {
		s.waits.Wake(0)
	}
}

// next is where a fetch may read; false if there is nothing for it now, or a code that says why not.
func (s *sharedPartition) next(rules *config.ShareConfig) (from int64, ok bool, code kerr.Code) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gone || s.code != kerr.None {
		return 0, false, s.code
	}
	if s.core == nil && s.read == nil {
		return 0, false, s.before
	}
	if s.core == nil && !s.begin(rules) {
		return 0, false, s.code
	}
	s.core.SetLimits(limitsOf(rules))
	s.core.LogStart(int64(s.p.LogStart()))
	from, ok = s.core.Next()
	return from, ok, kerr.None
}

func limitsOf(c *config.ShareConfig) share.Limits {
	return share.Limits{
		Lock: c.Lock, Deliveries: int16(c.Deliveries), InFlight: int64(c.Locks),
		Letters: c.Letters.Topic != "",
	}
}

// begin makes the core of what was read. Under mu.
func (s *sharedPartition) begin(rules *config.ShareConfig) bool {
	x := &s.read.State
	start := x.StartOffset
	if start < 0 {
		if start, s.code = s.shareStart(rules); s.code != kerr.None {
			s.failed = time.Now()
			return false
		}
		// Remembered at once: a leader that starts again before anything is acknowledged would else begin later,
		// and what came in between would be lost to the group.
		in := &share.Write{Key: s.key, StateEpoch: x.StateEpoch, LeaderEpoch: s.epoch, Start: start}
		s.g.b.keep(&s.key, in, func(*share.Answer) {})
	}
	s.core, s.state, s.read = share.Load(start, x.Batches, limitsOf(rules)), x.StateEpoch, nil
	s.post(s.core.Letters())
	return true
}

// shareStart is where a new group starts (share.auto.offset.reset).
func (s *sharedPartition) shareStart(rules *config.ShareConfig) (int64, kerr.Code) {
	q := partition.ConsumerIsolation(rules.ReadCommitted)
	ts := int64(partition.Latest)
	switch rules.Reset {
	case "earliest":
		ts = partition.Earliest
	case "by_duration":
		at, code := s.p.OffsetForTimestamp(s.g.b.cfg.Now().Add(-rules.Back).UnixMilli(), q)
		if code != kerr.None || at.Offset >= 0 {
			return int64(at.Offset), code
		} // else nothing is that new: the next record will be
	}
	at, code := s.p.OffsetForTimestamp(ts, q)
	return int64(at.Offset), code
}

// acquire gives a member some of what was found in the log.
func (s *sharedPartition) acquire(by *shareSession, f share.Found, max int, strict bool) []share.Acquired {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gone || s.core == nil || by.ended.Load() {
		return nil
	}
	got := s.core.Acquire(time.Now(), by.id, f, max, strict)
	for _, a := range got {
		s.metrics.Acquired.Observe(a.Last - a.First + 1)
	}
	s.alarm(0)
	return got
}

// acknowledge takes what a member says about its records, and calls done once when that is remembered or
// refused, with Apache's words. done may be called while locks are held: it only takes note.
func (s *sharedPartition) acknowledge(member string, acks []share.Ack, done func(shareOutcome)) {
	s.mu.Lock()
	switch {
	case !s.leads():
		s.mu.Unlock()
		done(shareOutcome{kerr.NotLeaderOrFollower, ""})
		return
	case s.gone || s.code != kerr.None:
		s.mu.Unlock()
		done(shareOutcome{kerr.UnknownTopicOrPartition, noSuchPartition})
		return
	case s.core == nil:
		s.mu.Unlock()
		done(shareOutcome{share.ErrNothing.Code, share.ErrNothing.Message})
		return
	}
	s.core.LogStart(int64(s.p.LogStart()))
	plan, no := s.core.Acknowledge(time.Now(), member, acks)
	s.mu.Unlock()
	if no == nil {
		s.g.b.m.count(acks)
	}
	switch {
	case no != nil:
		done(shareOutcome{no.Code, no.Message})
	case plan == nil:
		done(shareOutcome{})
	default:
		s.remember(plan, done)
	}
}

// leave gives back all that a member holds.
func (s *sharedPartition) leave(member string) {
	s.give(func(c *share.Partition) *share.Plan { return c.Leave(member) })
}

// expire gives back what was locked for too long.
func (s *sharedPartition) expire() {
	s.give(func(c *share.Partition) *share.Plan {
		s.due = time.Time{}
		plan := c.Expire(time.Now())
		s.alarm(0)
		if plan != nil {
			for _, b := range plan.Batches {
				s.metrics.TimedOut.Add(b.Last - b.First + 1)
			}
		}
		return plan
	})
}

func (s *sharedPartition) give(back func(*share.Partition) *share.Plan) {
	s.mu.Lock()
	var plan *share.Plan
	if !s.gone && s.core != nil && !s.g.b.stopping() {
		plan = back(s.core)
	}
	s.mu.Unlock()
	if plan != nil {
		s.remember(plan, func(shareOutcome) {})
	}
}

// remember has the share coordinator remember a plan, which then holds. What it refuses for good says that
// this node's view is of the past, and the next fetch begins with a new one.
func (s *sharedPartition) remember(plan *share.Plan, done func(shareOutcome)) {
	in := &share.Write{
		Key: s.key, StateEpoch: s.state, LeaderEpoch: s.epoch, Start: plan.Start, Complete: plan.Complete,
		Batches: plan.Batches,
	}
	s.g.b.keep(&s.key, in, func(out *share.Answer) {
		var more *share.Plan
		s.mu.Lock()
		_, free := s.core.Next()
		if out.Code == kerr.None {
			s.core.Commit(plan)
			more = s.core.Correct(plan)
			s.alarm(0)
		} else {
			s.core.Fail(plan)
			s.alarm(shareRetry)
			s.gone = s.gone || out.Code != kerr.CoordinatorNotAvailable
		}
		from, ok := s.core.Next()
		gone, news := s.gone, ok && (!free || from < s.core.End())
		s.mu.Unlock()
		switch {
		case gone:
			s.wake()
		case news:
			s.offer()
		}
		if out.Code != kerr.None {
			done(stateFailure("write", out))
			return
		}
		s.post(plan.Letters)
		done(shareOutcome{})
		if more != nil {
			s.remember(more, func(shareOutcome) {})
		}
	})
}

// alarm makes sure that locks end in time, but not before least. Under mu.
func (s *sharedPartition) alarm(least time.Duration) {
	at := s.core.Deadline()
	if at.IsZero() || s.gone || !s.due.IsZero() && !at.Before(s.due) {
		return
	}
	s.due = at
	d := max(time.Until(at), least)
	if s.timer == nil {
		s.timer = time.AfterFunc(d, s.expire)
	} else {
		s.timer.Reset(d)
	}
}
