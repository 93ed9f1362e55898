package coordinator

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// call is a request that hasn't been answered.
type call[In Input[Out], Out any] struct {
	in   In
	done func(Out)
}

// held is what waits until everything below upTo is committed. Replies don't wait past the deadline.
type held[Out any] struct {
	upTo     batch.Offset
	from     batch.Offset // what was committed when the wait began
	deadline time.Time
	then     []func()
	replies  []Reply[Out]
}

type status int8

const (
	loading status = iota
	active
	failed
	closed
)

// shard is one partition. Fields above the line are guarded by mu; those below belong to the goroutine that
// runs it, which is whoever set running.
type shard[In Input[Out], Out any] struct {
	rt        *Runtime[In, Out]
	n         int32
	epoch     int32           // of the partition's leader
	term      context.Context // ends when the shard is closed
	endTerm   context.CancelFunc
	log       Log
	committed atomic.Int64 // everything below is
	lost      atomic.Int32 // why nothing more will commit in this epoch; None normally

	mu      sync.Mutex
	queue   []call[In, Out]
	state   status
	running bool
	wake    bool // something other than the queue wants attention
	busy    bool // has, or had, a core

	// deletions are those of topics whose tombstones may be refused or uncommitted. Neither the second core nor
	// the shard of this leader's next epoch can learn of them from the log. The slice is replaced, not changed.
	deletions []deletion[In]

	// ------

	core    Core[In, Out] // nil until needed
	refs    map[uint64]call[In, Out]
	lastRef uint64
	spare   []call[In, Out]

	open openBatch[Out]
	buf  []byte
	end  batch.Offset // of what was appended
	held []held[Out]

	inheritedEnd batch.Offset    // see Log.InheritedEnd
	stall        *stall[In, Out] // nil while the partition commits

	timer   Timer
	timerAt time.Time // when it will fire, zero if it won't
}

func (s *shard[In, Out]) used() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.busy || s.state != active || len(s.queue) > 0
}

// submit queues a call, or tells why not. A patient call waits for the end of loading, and may exceed the
// queue's limit because nobody repeats it. There is at most one for each change of the metadata.
func (s *shard[In, Out]) submit(in In, patient bool, done func(Out)) kerr.Code {
	s.mu.Lock()
	code := kerr.None
	switch {
	case s.state == loading && !patient:
		code = kerr.CoordinatorLoadInProgress
	case s.state == closed:
		code = kerr.NotCoordinator
	case s.state == failed || !patient && len(s.queue) >= s.rt.cfg.QueueSize:
		code = kerr.CoordinatorNotAvailable
	default:
		s.queue = append(s.queue, call[In, Out]{in, done})
	}
	s.startLocked(code == kerr.None)
	s.mu.Unlock()
	return code
}

// notify queues the result of work that this shard's core started. The core bounds that work and relies on
// the result, so the queue's limit does not apply.
func (s *shard[In, Out]) notify(in In) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == active {
		s.queue = append(s.queue, call[In, Out]{in, func(Out) {}})
		s.startLocked(true)
	}
}

// startLocked makes sure that a goroutine looks after the shard, if there is something to look at.
func (s *shard[In, Out]) startLocked(work bool) {
	if work && !s.running {
		s.running = true
		s.rt.wg.Add(1)
		go s.run()
	}
}

// poke is how timers and commits get attention.
func (s *shard[In, Out]) poke() {
	s.mu.Lock()
	s.wake = true
	s.startLocked(s.state == active)
	s.mu.Unlock()
}

func (s *shard[In, Out]) close() {
	s.mu.Lock()
	if s.state != closed {
		s.count(-1)
		s.state, s.wake = closed, true
		s.endTerm()
		s.startLocked(true)
	}
	s.mu.Unlock()
}

// count keeps the gauge of the shard's state.
func (s *shard[In, Out]) count(by int64) {
	m := &s.rt.Metrics
	switch s.state {
	case loading:
		m.Loading.Add(by)
	case active:
		m.Active.Add(by)
	case failed:
		m.Failed.Add(by)
	}
}

// run is the shard's goroutine while there is work.
func (s *shard[In, Out]) run() {
	defer s.rt.wg.Done()
	for {
		s.mu.Lock()
		if len(s.queue) == 0 && !s.wake {
			s.running = false
			s.mu.Unlock()
			return
		}
		q := s.queue
		s.queue, s.spare, s.wake = s.spare[:0], nil, false
		state := s.state
		if s.busy = s.busy || len(q) > 0; state == closed {
			s.queue = nil
		}
		s.mu.Unlock()
		if state == closed {
			s.shut(q)
			continue
		}
		s.turn(q)
		clear(q)
		if cap(q) <= 1024 {
			s.spare = q[:0]
		}
	}
}

// turn is the loop's body: step everything that is queued, append once, reply, and set the alarm.
func (s *shard[In, Out]) turn(q []call[In, Out]) {
	now := s.rt.cfg.Clock.Now()
	if s.core == nil && len(q) > 0 {
		s.core = s.rt.newCore(s)
		s.core.Loaded(now)
	}
	if s.core != nil {
		for i := range q {
			if s.divertRead(q[i]) || s.refuseWhileStalled(q[i]) {
				continue
			}
			s.tick(now) // first and by itself: what follows may belong to a transaction
			deletes := s.rt.classify != nil && s.rt.classify(q[i].in) == topicDeletion
			if deletes || s.isAdvisory(q[i].in) {
				// A refusal of the open batch would take a read with it, or restore offsets that a deletion missed.
				s.flushAll(now)
			}
			s.lastRef++
			s.refs[s.lastRef] = q[i]
			mark := s.core.Mark()
			s.core.Step(now, s.lastRef, q[i].in)
			if deletes {
				s.keepDeletion(q[i].in, s.core.Mark() > mark)
			}
			s.take(now, mark, s.lastRef)
		}
		s.tick(now)
		if !now.Before(s.lingerDeadline()) {
			s.flushAll(now)
			s.core.Forget()
		}
	}
	s.release(now)
	s.answerReads()
	s.alarm(now)
}

// flushAll leaves no batch open.
func (s *shard[In, Out]) flushAll(now time.Time) {
	for s.flush(now) != kerr.None { // A rollback may leave replies and records of its own.
	}
}

// lingerDeadline is when the batch being gathered stops waiting for more; zero if none waits.
func (s *shard[In, Out]) lingerDeadline() time.Time {
	if len(s.open.records) == 0 || s.rt.cfg.Linger <= 0 {
		return time.Time{}
	}
	return s.open.since.Add(s.rt.cfg.Linger)
}

// tick does what time alone makes due.
func (s *shard[In, Out]) tick(now time.Time) {
	if d := s.core.Deadline(); !d.IsZero() && !d.After(now) {
		mark := s.core.Mark()
		s.core.Tick(now)
		s.take(now, mark, noRequest)
	}
}

// awaitCommit makes everything that the core does from now on wait until the log is committed up to end.
func (s *shard[In, Out]) awaitCommit(end batch.Offset) {
	s.end = end
	s.log.Await(end, func(code kerr.Code) { s.onCommit(end, code) })
}

// onCommit takes note, on whatever goroutine.
func (s *shard[In, Out]) onCommit(end batch.Offset, code kerr.Code) {
	if code != kerr.None {
		s.lost.Store(int32(code))
	} else {
		for {
			old := s.committed.Load()
			if int64(end) <= old || s.committed.CompareAndSwap(old, int64(end)) {
				break
			}
		}
	}
	s.poke()
}

// hold keeps what follows an append until all that was appended before it is committed.
func (s *shard[In, Out]) hold(now time.Time, then []func(), replies []Reply[Out]) {
	if len(then) == 0 && len(replies) == 0 {
		return
	}
	committed := batch.Offset(s.committed.Load())
	if len(s.held) == 0 && s.end <= committed {
		s.goOn(then, replies)
		return
	}
	s.held = append(s.held, held[Out]{s.end, committed, now.Add(s.rt.cfg.WriteTimeout), then, replies})
}

// goOn does what waited for a commit. What it sets off comes before what the replies make clients ask for.
func (s *shard[In, Out]) goOn(then []func(), replies []Reply[Out]) {
	for _, f := range then {
		f()
	}
	s.deliver(replies)
}

// release gives out what has been committed, and gives up on what wasn't in time. Its records may be
// committed later: the state stays, and so does what follows from it; the client asks again.
func (s *shard[In, Out]) release(now time.Time) {
	code := kerr.Code(s.lost.Load())
	committed := batch.Offset(s.committed.Load())
	if s.stall != nil && (s.stall.committed != committed || code != kerr.None) {
		s.endStall()
	}
	kept := s.held[:0]
	var extended []held[Out]
	for _, h := range s.held {
		switch {
		case h.upTo <= committed:
			s.goOn(h.then, h.replies)
			continue
		case code != kerr.None:
			s.reject(h.replies, outcome(code))
			continue
		case len(h.replies) > 0 && !now.Before(h.deadline):
			if h.from == committed {
				s.beginStall(now, committed)
			}
			if reads := s.timeOut(h.replies); len(reads) > 0 {
				extended = append(extended, held[Out]{h.upTo, committed, now.Add(s.rt.cfg.WriteTimeout), nil, reads})
			}
			h.replies = nil
		}
		if len(h.then) > 0 || len(h.replies) > 0 {
			kept = append(kept, h)
		}
	}
	clear(s.held[len(kept):])
	kept = append(kept, extended...) // Deadlines stay in order.
	s.held = kept
}

// timeOut rejects replies that have waited too long, and returns those that wait on: reads that a stalled
// shard can answer and, while commits are only slow, all reads. They keep their place, because a stall
// may end before its second core is loaded, and a read that began again would wait for later writes.
func (s *shard[In, Out]) timeOut(replies []Reply[Out]) (reads []Reply[Out]) {
	s.rt.Metrics.WriteTimeouts.Add(int64(len(replies)))
	for i, r := range replies {
		switch c, ok := s.refs[r.Ref]; {
		case !ok:
		case s.mayDivert(c.in):
			s.stall.overdue = true
			s.startLoadForReads()
			reads = append(reads, r)
		case s.stall == nil && s.isRead(c.in):
			reads = append(reads, r)
		default:
			s.reject(replies[i:i+1], outcome(kerr.RequestTimedOut))
		}
	}
	return reads
}

// replyDeadline is when the first reply has waited for too long, zero if none waits.
func (s *shard[In, Out]) replyDeadline() time.Time {
	for i := range s.held {
		if len(s.held[i].replies) > 0 {
			return s.held[i].deadline
		}
	}
	return time.Time{}
}

func (s *shard[In, Out]) deliver(replies []Reply[Out]) {
	for _, r := range replies {
		if c, ok := s.refs[r.Ref]; ok {
			delete(s.refs, r.Ref)
			c.done(r.Out)
		}
	}
}

func (s *shard[In, Out]) reject(replies []Reply[Out], code kerr.Code) {
	for _, r := range replies {
		if c, ok := s.refs[r.Ref]; ok {
			delete(s.refs, r.Ref)
			c.done(c.in.Reject(code))
		}
	}
}

// alarm makes sure that the shard wakes up in time. A timer that is set too early costs one look, so it isn't
// moved for every heartbeat.
func (s *shard[In, Out]) alarm(now time.Time) {
	var at time.Time
	if s.core != nil {
		at = s.core.Deadline()
	}
	for _, t := range []time.Time{s.replyDeadline(), s.lingerDeadline()} {
		if !t.IsZero() && (at.IsZero() || t.Before(at)) {
			at = t
		}
	}
	if !s.timerAt.IsZero() && !s.timerAt.After(now) {
		s.timerAt = time.Time{} // it has fired
	}
	if at.IsZero() || !s.timerAt.IsZero() && !at.Before(s.timerAt) {
		return
	}
	s.timerAt = at
	d := max(at.Sub(now), 0)
	if s.timer == nil {
		s.timer = s.rt.cfg.Clock.AfterFunc(d, s.poke)
	} else {
		s.timer.Reset(d)
	}
}

// shut answers everybody when leadership is gone.
func (s *shard[In, Out]) shut(q []call[In, Out]) {
	if s.timer != nil {
		s.timer.Stop()
	}
	for _, ref := range slices.SortedFunc(maps.Keys(s.refs), cmp.Compare[uint64]) {
		c := s.refs[ref]
		c.done(c.in.Reject(kerr.NotCoordinator))
	}
	clear(s.refs)
	s.endStall()
	for i := range q {
		q[i].done(q[i].in.Reject(kerr.NotCoordinator))
	}
	s.core, s.held, s.open, s.buf = nil, nil, openBatch[Out]{}, nil
}
