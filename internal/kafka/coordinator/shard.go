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

// call is a request that has not been answered yet, and the function that receives its reply.
type call[In Input[Out], Out any] struct {
	in   In
	done func(Out)
}

// held holds actions and replies that wait until all offsets below endOffset are committed. The replies time
// out at the deadline, whereas the actions keep waiting.
type held[Out any] struct {
	upTo     batch.Offset
	from     batch.Offset // the committed offset when the wait began
	deadline time.Time
	then     []func()
	replies  []Reply[Out]
}

// shardState is the state of a shard. A shard begins as loading, and becomes active when its log has been
// replayed. If the replay fails, it is failed for loadRetryPause and then loading again. From any state it
// becomes closed when its leader epoch ends, and that is final. Only an active shard serves requests.
type status int8

const (
	loading status = iota
	active
	failed
	closed
)

// shard runs the core of one partition during one leader epoch. At most one goroutine runs a shard at a time,
// and running is true while there is one.
type shard[In Input[Out], Out any] struct {
	rt        *Runtime[In, Out]
	n         int32
	epoch     int32           // of the partition's leader
	term      context.Context // ends when the shard is closed
	endTerm   context.CancelFunc
	log       Log
	committed atomic.Int64 // all offsets below it are committed
	lost      atomic.Int32 // a kerr.Code: why nothing more will commit in this epoch; normally None

	// mu guards the fields from queue to deletions.
	mu      sync.Mutex
	queue   []call[In, Out]
	state   status
	running bool
	wake    bool // the loop must run even if the queue is empty, as after a timer or a commit
	busy    bool // the shard has, or has had, a core

	// deletions are the topic deletions whose tombstones may have been refused or may be uncommitted. Neither
	// the read core (see stall.go) nor the shard of this leader's next epoch can learn of them from the log. The
	// slice is replaced on every change, never modified in place.
	deletions []deletion[In]

	// Only the goroutine that runs the shard uses the remaining fields.

	core    Core[In, Out]            // nil until the log has records or a request arrives
	refs    map[uint64]call[In, Out] // the calls that the core has been given, by request reference
	lastRef uint64
	spare   []call[In, Out] // an empty slice that is reused as the next queue

	open openBatch[Out]
	buf  []byte       // reused for encoding batches
	end  batch.Offset // the offset after the last record that was loaded or appended
	held []held[Out]  // ordered by deadline

	inheritedEnd batch.Offset    // see Log.InheritedEnd
	stall        *stall[In, Out] // nil while the partition commits

	timer   Timer
	timerAt time.Time // when timer fires; zero if it is not set
}

// mayHaveState reports false only for an active shard that has never had a core and has nothing queued.
func (s *shard[In, Out]) used() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.busy || s.state != active || len(s.queue) > 0
}

// submit queues a call, or returns the error code with which the caller must reject it. A call with
// mustDeliver set waits for the end of loading and may exceed the queue's limit, because its sender does not
// retry. There is at most one such call for each change of the metadata.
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

// notify queues the result of work that this shard's core has started. The queue's limit does not apply,
// because the core bounds that work and depends on the result.
func (s *shard[In, Out]) notify(in In) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == active {
		s.queue = append(s.queue, call[In, Out]{in, func(Out) {}})
		s.startLocked(true)
	}
}

// startLocked starts the shard's goroutine if there is work and none is running. The caller holds mu.
func (s *shard[In, Out]) startLocked(work bool) {
	if work && !s.running {
		s.running = true
		s.rt.wg.Add(1)
		go s.run()
	}
}

// poke makes the shard run its loop once more. Timers and commits call it, from any goroutine.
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

// count adds delta to the gauge of the shard's current state.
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

// run is the shard's goroutine. It returns when there is no work left.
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

// turn is one iteration of the shard's loop. In this order, it:
//
//  1. steps the core with each queued request, and with any timers that are due;
//  2. appends the open batch, unless that may linger for more records;
//  3. sends the replies whose records are committed, and times out those that have waited too long;
//  4. answers the reads that were diverted during a stall;
//  5. sets the timer for the next deadline.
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
			// Due timers run first and as a step of their own, because the request's records may belong to a
			// transaction.
			s.tick(now)
			deletes := s.rt.classify != nil && s.rt.classify(q[i].in) == topicDeletion
			if deletes || s.isAdvisory(q[i].in) {
				// If the open batch were refused later, its rollback would fail this read too, or would restore offsets
				// that this deletion has missed.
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

// flushAll flushes until no batch is open.
func (s *shard[In, Out]) flushAll(now time.Time) {
	for s.flush(now) != kerr.None { // A rollback may leave replies and records of its own.
	}
}

// lingerDeadline returns when the open batch stops waiting for more records, or zero if it does not wait.
func (s *shard[In, Out]) lingerDeadline() time.Time {
	if len(s.open.records) == 0 || s.rt.cfg.Linger <= 0 {
		return time.Time{}
	}
	return s.open.since.Add(s.rt.cfg.Linger)
}

// tick runs the core's timers if any are due.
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

// onCommit records the result of Log.Await and wakes the shard. It may run on any goroutine.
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

// hold keeps actions and replies until everything that has been appended so far is committed. If that is
// already so, and nothing earlier is waiting, it completes them at once.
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

// goOn runs the actions and delivers the replies that waited for a commit. The actions run first, so that the
// work that they start precedes the requests that clients send after the replies.
func (s *shard[In, Out]) goOn(then []func(), replies []Reply[Out]) {
	for _, f := range then {
		f()
	}
	s.deliver(replies)
}

// release completes the waits whose records are committed, fails all others if nothing more can commit in
// this epoch, and times out replies that are past their deadline. It also begins and ends stalls.
//
// The records of a reply that has timed out may still be committed later. So the core is not rolled back, the
// actions keep waiting, and the client retries.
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

// timeOut rejects replies that have waited too long, and returns those that keep waiting. During a stall,
// those are the reads that the read core can answer. While commits are merely slow, they are all reads. They
// keep waiting for the same offset, because a stall may end before its read core is loaded, and a read that
// started over would also have to wait for later writes.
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

// replyDeadline returns when the first waiting reply times out, or zero if none is waiting.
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

// alarm makes sure that the timer fires no later than the shard's next deadline. A timer that fires too early
// costs only one idle iteration, so it is never postponed, which would otherwise happen with every heartbeat.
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
		s.timerAt = time.Time{} // The timer has already fired.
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

// shut rejects all unanswered calls of a closed shard, including those in queued, with NOT_COORDINATOR, and
// drops the core.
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
