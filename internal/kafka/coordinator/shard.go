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
	"github.com/kalda/kalda/internal/platform"
)

// call is a request that has not been answered yet, and the function that receives its reply.
type call[In Input[Out], Out any] struct {
	request In
	done    func(Out)
}

// commitWait holds actions (the functions of Effects.AfterCommit) and replies that wait until all offsets
// below endOffset are committed. The replies time out at the deadline, whereas the actions keep waiting.
type commitWait[Out any] struct {
	endOffset   batch.Offset
	deadline    time.Time
	afterCommit []func()
	replies     []Reply[Out]
}

// shardState is the state of a shard. A shard begins as loading, and becomes active when its log has been
// replayed. If the replay fails, the shard is in the state failed for loadRetryPause, and then loading again.
// From any state it becomes closed when its leader epoch ends, and that is final. Only an active shard serves
// requests.
type shardState int8

const (
	loading shardState = iota
	active
	failed
	closed
)

// shard runs the core of one partition during one leader epoch, or several on a ContinuousLog. At most one
// goroutine runs a shard at a time, and the field running is true while that goroutine exists.
type shard[In Input[Out], Out any] struct {
	rt           *shardRuntime[In, Out]
	partition    int32
	epoch        int32           // the partition's leader epoch, guarded by rt.mu
	epochCtx     context.Context // ends when the shard is closed
	cancelEpoch  context.CancelFunc
	log          Log
	initialEnd   batch.Offset // the log end offset when the shard was created
	committedEnd atomic.Int64 // all offsets below this one are committed
	commitError  atomic.Int32 // a kerr.Code: why nothing more will commit in this epoch; normally None
	hasSuccessor atomic.Bool  // this node loads the partition again, for a later leader epoch
	loadFailed   atomic.Bool  // the last load that has ended has failed

	// mu guards the fields from queue to topicDeletions.
	mu            sync.Mutex
	queue         []call[In, Out]
	state         shardState
	running       bool
	wakeRequested bool // the loop must run even if the queue is empty, as after a timer or a commit
	hadCore       bool // the shard has, or has had, a core

	// topicDeletions are the topic deletions whose tombstones may have been refused by the log or may be
	// uncommitted. They are kept in memory because two other cores need them and cannot replay them from the
	// log. One is the read core, which answers reads while commits have stopped (see stall.go). The other is the
	// core of the next leader epoch, if this node stays the leader. The slice is replaced on every change, never
	// modified in place.
	topicDeletions []rememberedDeletion[In]

	// Only the goroutine that runs the shard uses the remaining fields.

	core       Core[In, Out]            // nil until the log has records or a request arrives
	unanswered map[uint64]call[In, Out] // the calls given to the core, by request reference
	lastRef    uint64
	spareQueue []call[In, Out] // an empty slice that is reused as the next queue

	openBatch    openBatch[Out]
	encodeBuffer []byte            // reused for encoding batches
	appendedEnd  batch.Offset      // the offset after the last record that was loaded or appended
	commitWaits  []commitWait[Out] // ordered by deadline

	// inheritedEnd is where the log ended when this node became its leader, as of the load. A previous leader
	// may have acknowledged any record before it.
	inheritedEnd batch.Offset
	progress     commitProgress
	stall        *stall[In, Out] // nil unless commits have stopped; see stall.go

	timer         Timer
	timerDeadline time.Time // when timer fires; zero if it is not set
}

// mayHaveState reports whether the shard may have state for a request to act on. It returns false only for an
// active shard that has never had a core and has nothing queued.
func (s *shard[In, Out]) mayHaveState() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hadCore || s.state != active || len(s.queue) > 0
}

// submit queues a call, or returns the error code with which the caller must reject it. A call with
// mustDeliver set waits for the end of loading and may exceed the queue's limit, because its sender does not
// retry. Such calls cannot flood the queue, because there is at most one for each change of the metadata.
// Only a failed shard applies the limit to them, because its load may never succeed.
func (s *shard[In, Out]) submit(in In, mustDeliver bool, done func(Out)) kerr.Code {
	s.mu.Lock()
	code := kerr.None
	switch {
	case s.state == loading && !mustDeliver:
		code = kerr.CoordinatorLoadInProgress
	case s.state == closed:
		code = s.closedError(in)
	case s.state == failed && !mustDeliver:
		code = kerr.CoordinatorNotAvailable
	case len(s.queue) >= s.rt.cfg.QueueSize && (s.state == failed || !mustDeliver):
		code = kerr.CoordinatorNotAvailable
	default:
		s.queue = append(s.queue, call[In, Out]{in, done})
	}
	s.startLocked(code == kerr.None && s.state == active) // Otherwise a successful load starts the goroutine.
	s.mu.Unlock()
	return code
}

// submitResult queues the result of work that this shard's core has started, such as the writing of
// transaction markers. The queue's limit does not apply, because the core limits how much work it starts, and
// needs every result.
func (s *shard[In, Out]) submitResult(in In) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == active {
		s.queue = append(s.queue, call[In, Out]{in, func(Out) {}})
		s.startLocked(true)
	}
}

// startLocked starts the shard's goroutine if there is work and none is running. The caller holds mu.
func (s *shard[In, Out]) startLocked(hasWork bool) {
	if hasWork && !s.running {
		s.running = true
		s.rt.wg.Add(1)
		go s.run()
	}
}

// wake makes the shard run its loop once more. Timers and commits call it, from any goroutine.
func (s *shard[In, Out]) wake() {
	s.mu.Lock()
	s.wakeRequested = true
	s.startLocked(s.state == active)
	s.mu.Unlock()
}

func (s *shard[In, Out]) close() {
	s.mu.Lock()
	if s.state != closed {
		s.updateStateGauge(-1)
		s.state, s.wakeRequested = closed, true
		s.cancelEpoch()
		s.startLocked(true)
	}
	s.mu.Unlock()
}

// updateStateGauge adds delta to the gauge of the shard's current state.
func (s *shard[In, Out]) updateStateGauge(delta int64) {
	m := &s.rt.Metrics
	switch s.state {
	case loading:
		m.Loading.Add(delta)
	case active:
		m.Active.Add(delta)
	case failed:
		m.Failed.Add(delta)
	}
}

// run is the shard's goroutine. It returns when there is no work left.
func (s *shard[In, Out]) run() {
	defer s.rt.wg.Done()
	platform.GrowStack()
	for {
		s.mu.Lock()
		if len(s.queue) == 0 && !s.wakeRequested {
			s.running = false
			s.mu.Unlock()
			return
		}
		calls := s.queue
		s.queue, s.spareQueue, s.wakeRequested = s.spareQueue[:0], nil, false
		state := s.state
		s.hadCore = s.hadCore || len(calls) > 0
		if state == closed {
			s.queue = nil
		}
		s.mu.Unlock()
		if state == closed {
			s.rejectAllCalls(calls)
			continue
		}
		s.runIteration(calls)
		clear(calls)
		if cap(calls) <= 1024 {
			s.spareQueue = calls[:0]
		}
	}
}

// runIteration is one iteration of the shard's loop. In this order, it:
//
//  1. steps the core with each queued request, and with any timers that are due;
//  2. appends the open batch, unless Config.Linger lets it wait for more records;
//  3. sends the replies whose records are committed, and times out those that have waited too long;
//  4. answers the reads that were set aside for the read core during a stall (see stall.go);
//  5. sets the timer for the next deadline.
func (s *shard[In, Out]) runIteration(calls []call[In, Out]) {
	now := s.rt.cfg.Clock.Now()
	if s.core == nil && len(calls) > 0 {
		s.core = s.rt.newCore(s)
		s.core.Loaded(now)
	}
	if s.core != nil {
		for i := range calls {
			if s.divertRead(calls[i]) || s.refuseWhileStalled(now, calls[i]) {
				continue
			}
			// Due timers run first and as a step of their own, because the request's records may go into a
			// transactional batch, which must not include the timers' records.
			s.runDueTimers(now)
			isDeletion := s.isTopicDeletion(calls[i].request)
			if isDeletion || s.isRead(calls[i].request) {
				// Append the open batch first. If the log refused it later, the rollback would fail this read too, or
				// would restore offsets that this topic deletion did not see and so did not delete.
				s.flushAll(now)
			}
			s.lastRef++
			s.unanswered[s.lastRef] = calls[i]
			mark := s.core.Mark()
			s.core.Step(now, s.lastRef, calls[i].request)
			if isDeletion {
				s.rememberTopicDeletion(calls[i].request, s.core.Mark() > mark)
			}
			s.collectEffects(now, mark, s.lastRef)
		}
		s.runDueTimers(now)
		if !now.Before(s.lingerDeadline()) {
			s.flushAll(now)
			s.core.DiscardUndoLog()
		}
	}
	s.resolveCommitWaits(now)
	s.answerDivertedReads()
	s.armTimer(now)
}

// flushAll calls flush until it succeeds, which leaves the open batch empty.
func (s *shard[In, Out]) flushAll(now time.Time) {
	for s.flush(now) != kerr.None { // After a failure, the rollback may have added replies and records.
	}
}

// lingerDeadline returns when the open batch stops waiting for more records, or zero if it does not wait.
func (s *shard[In, Out]) lingerDeadline() time.Time {
	if len(s.openBatch.records) == 0 || s.rt.cfg.Linger <= 0 {
		return time.Time{}
	}
	return s.openBatch.firstRecordTime.Add(s.rt.cfg.Linger)
}

// runDueTimers runs the core's timers if any are due.
func (s *shard[In, Out]) runDueTimers(now time.Time) {
	if d := s.core.Deadline(); !d.IsZero() && !d.After(now) {
		mark := s.core.Mark()
		s.core.Tick(now)
		s.collectEffects(now, mark, noRequest)
	}
}

// holdLaterRepliesUntilCommitted makes all later replies and actions of the core wait until the log is
// committed up to end, and asks the log to report that commit.
func (s *shard[In, Out]) holdLaterRepliesUntilCommitted(end batch.Offset) {
	s.appendedEnd = end
	s.log.NotifyOnCommit(end, func(code kerr.Code) { s.onCommit(end, code) })
}

// onCommit records the result of Log.NotifyOnCommit and wakes the shard. It may run on any goroutine.
func (s *shard[In, Out]) onCommit(end batch.Offset, code kerr.Code) {
	if code != kerr.None {
		s.commitError.Store(int32(code))
	} else {
		for {
			old := s.committedEnd.Load()
			if int64(end) <= old || s.committedEnd.CompareAndSwap(old, int64(end)) {
				break
			}
		}
	}
	s.wake()
}

// completeAfterCommit keeps actions and replies until everything that has been appended so far is committed.
// If everything is already committed and nothing earlier is waiting, it runs the actions and delivers the
// replies at once.
func (s *shard[In, Out]) completeAfterCommit(now time.Time, afterCommit []func(), replies []Reply[Out]) {
	if len(afterCommit) == 0 && len(replies) == 0 {
		return
	}
	committed := batch.Offset(s.committedEnd.Load())
	if len(s.commitWaits) == 0 && s.appendedEnd <= committed {
		s.completeWait(afterCommit, replies)
		return
	}
	if len(s.commitWaits) == 0 && s.stall == nil {
		s.progress = commitProgress{committed, now}
	}
	s.commitWaits = append(s.commitWaits,
		commitWait[Out]{s.appendedEnd, now.Add(s.rt.cfg.WriteTimeout), afterCommit, replies})
}

// completeWait runs the actions and delivers the replies that waited for a commit. The actions run first, so
// that their work, such as writing markers, has begun before a client can react to a reply.
func (s *shard[In, Out]) completeWait(afterCommit []func(), replies []Reply[Out]) {
	for _, f := range afterCommit {
		f()
	}
	s.deliver(replies)
}

// resolveCommitWaits completes the waits whose records are committed, fails all others if nothing more can
// commit in this epoch, and times out replies that are past their deadline. It also begins and ends stalls,
// the periods in which nothing is committed (see stall.go).
//
// The records of a reply that has timed out may still be committed later. So the core is not rolled back, the
// actions keep waiting, and the client retries.
func (s *shard[In, Out]) resolveCommitWaits(now time.Time) {
	code := kerr.Code(s.commitError.Load())
	committed := batch.Offset(s.committedEnd.Load())
	if committed != s.progress.committedEnd || code != kerr.None {
		s.progress = commitProgress{committed, now}
		s.endStall()
	}
	kept := s.commitWaits[:0]
	var extended []commitWait[Out]
	for _, wait := range s.commitWaits {
		switch {
		case wait.endOffset <= committed:
			s.completeWait(wait.afterCommit, wait.replies)
			continue
		case code != kerr.None:
			s.reject(wait.replies, clientError(code))
			continue
		case len(wait.replies) > 0 && !now.Before(wait.deadline):
			if reads := s.timeOutReplies(wait.replies); len(reads) > 0 {
				extended = append(extended,
					commitWait[Out]{wait.endOffset, now.Add(s.rt.cfg.WriteTimeout), nil, reads})
			}
			wait.replies = nil
		}
		if len(wait.afterCommit) > 0 || len(wait.replies) > 0 {
			kept = append(kept, wait)
		}
	}
	clear(s.commitWaits[len(kept):])
	kept = append(kept, extended...) // Deadlines stay in order.
	s.commitWaits = kept
	s.beginStallIfDue(now)
}

// timeOutReplies rejects replies that have waited too long for a commit, except for some replies to reads,
// which it returns. During a stall, it returns the replies to reads that the read core can answer (see
// stall.go). If commits are merely slow, it returns the replies to all reads. The caller keeps the returned
// replies waiting for the same offset as before, with a new deadline. They then still succeed if the stall
// ends before the read core is loaded. If such a read were submitted again instead, it would also have to
// wait for the commit of later writes.
func (s *shard[In, Out]) timeOutReplies(replies []Reply[Out]) (reads []Reply[Out]) {
	s.rt.Metrics.WriteTimeouts.Add(int64(len(replies)))
	for _, r := range replies {
		switch c, ok := s.unanswered[r.Ref]; {
		case !ok:
		case s.mayDivert(c.request):
			s.stall.hasOverdueReads = true
			s.startLoadingReadCore()
			reads = append(reads, r)
		case s.stall == nil && s.isRead(c.request):
			reads = append(reads, r)
		default:
			delete(s.unanswered, r.Ref)
			c.done(s.rt.timedOutReply(c.request, r.Out))
		}
	}
	return reads
}

// replyDeadline returns when the first waiting reply times out, or zero if none is waiting.
func (s *shard[In, Out]) replyDeadline() time.Time {
	for i := range s.commitWaits {
		if len(s.commitWaits[i].replies) > 0 {
			return s.commitWaits[i].deadline
		}
	}
	return time.Time{}
}

func (s *shard[In, Out]) deliver(replies []Reply[Out]) {
	for _, r := range replies {
		if c, ok := s.unanswered[r.Ref]; ok {
			delete(s.unanswered, r.Ref)
			c.done(r.Out)
		}
	}
}

func (s *shard[In, Out]) reject(replies []Reply[Out], code kerr.Code) {
	for _, r := range replies {
		if c, ok := s.unanswered[r.Ref]; ok {
			delete(s.unanswered, r.Ref)
			c.done(c.request.Reject(code))
		}
	}
}

// armTimer makes sure that the timer fires no later than the shard's next deadline. It never moves the timer
// to a later time. Every heartbeat postpones a session's deadline, so the timer would be reset all the time,
// whereas a timer that fires too early costs only one idle iteration of the loop.
func (s *shard[In, Out]) armTimer(now time.Time) {
	var at time.Time
	if s.core != nil {
		at = s.core.Deadline()
	}
	for _, t := range []time.Time{s.replyDeadline(), s.lingerDeadline(), s.stallDeadline()} {
		if !t.IsZero() && (at.IsZero() || t.Before(at)) {
			at = t
		}
	}
	if !s.timerDeadline.IsZero() && !s.timerDeadline.After(now) {
		s.timerDeadline = time.Time{} // The timer has already fired.
	}
	if at.IsZero() || !s.timerDeadline.IsZero() && !at.Before(s.timerDeadline) {
		return
	}
	s.timerDeadline = at
	d := max(at.Sub(now), 0)
	if s.timer == nil {
		s.timer = s.rt.cfg.Clock.AfterFunc(d, s.wake)
	} else {
		s.timer.Reset(d)
	}
}

// closedError returns the error for a request to a closed shard. If this node remains the coordinator, a read
// must not get NOT_COORDINATOR: a listing would succeed without the shard's groups or transactions.
func (s *shard[In, Out]) closedError(in In) kerr.Code {
	if s.hasSuccessor.Load() && s.isRead(in) {
		return kerr.CoordinatorLoadInProgress
	}
	return kerr.NotCoordinator
}

// rejectAllCalls rejects all unanswered calls of a closed shard, including those in queued, and drops the
// core.
func (s *shard[In, Out]) rejectAllCalls(queued []call[In, Out]) {
	if s.timer != nil {
		s.timer.Stop()
	}
	for _, ref := range slices.SortedFunc(maps.Keys(s.unanswered), cmp.Compare[uint64]) {
		c := s.unanswered[ref]
		c.done(c.request.Reject(s.closedError(c.request)))
	}
	clear(s.unanswered)
	s.endStall()
	for _, c := range queued {
		c.done(c.request.Reject(s.closedError(c.request)))
	}
	s.core, s.commitWaits, s.openBatch, s.encodeBuffer = nil, nil, openBatch[Out]{}, nil
}
