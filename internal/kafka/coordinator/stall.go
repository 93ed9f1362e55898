package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// A core includes uncommitted records, so even a read waits for the commit. While a partition commits
// nothing, as below min.insync.replicas, reads are therefore answered by a second core, replayed from the log
// up to the last commit. It is loaded when the first read needs it, and dropped with the next commit.

// readKind says whether the second core may answer a request.
type readKind int8

const (
	notARead readKind = iota
	// committedRead must see committed records only.
	committedRead
	// advisoryRead may also see the records that the leader inherited, before it knows which are committed.
	// Leaving them out could hide what the previous leader acknowledged.
	advisoryRead
	// topicDeletion is no read. It takes effect in the second core too, without waiting for its tombstones.
	topicDeletion
	// sharedRequest is no read either. A stalled shard refuses it at once, because brokers send it in one
	// request with those for other shards, one request at a time.
	sharedRequest
)

// deletion is a topicDeletion that was stepped when the log ended at end.
type deletion[In any] struct {
	in  In
	end batch.Offset
}

// keepDeletion remembers a deletion until a record that follows it is committed. One that changed nothing
// matters only beside uncommitted records, which may have removed offsets that the last commit still has.
// Beyond QueueSize deletions the oldest is forgotten, with the same effect as a change of coordinator.
func (s *shard[In, Out]) keepDeletion(in In, changedCore bool) {
	committed := batch.Offset(s.committed.Load())
	if !changedCore && s.end <= committed && len(s.open.records) == 0 {
		return
	}
	kept := slices.DeleteFunc(slices.Clone(s.deletions), func(d deletion[In]) bool {
		return d.end < committed || any(d.in) == any(in)
	})
	kept = kept[max(0, len(kept)+1-s.rt.cfg.QueueSize):]
	s.mu.Lock()
	s.deletions = append(kept, deletion[In]{in, s.end})
	s.mu.Unlock()
	if st := s.stall; st != nil && st.hasDeletions {
		st.stepDeletion(in)
	}
}

// repeatDeletions queues the deletions of earlier epochs whose tombstones were refused. If a record follows
// one, it may belong to a new topic of the same name. The caller holds mu.
func (s *shard[In, Out]) repeatDeletions() {
	for _, d := range s.deletions {
		if d.end == s.end {
			s.queue = append(s.queue, call[In, Out]{d.in, func(Out) {}})
		}
	}
}

// applyDeletions steps the deletions that follow all of the second core's records, and drops their effects.
func (s *shard[In, Out]) applyDeletions(st *stall[In, Out]) {
	for _, d := range s.deletions {
		if d.end >= max(st.readEnd, s.inheritedEnd) {
			st.stepDeletion(d.in)
		}
	}
	st.hasDeletions = true
}

func (st *stall[In, Out]) stepDeletion(in In) {
	st.core.Step(st.since, noRequest, in)
	st.core.Drain()
}

// isRead reports whether Apache Kafka answers a request from committed state, however slow commits are.
func (s *shard[In, Out]) isRead(in In) bool {
	return s.isAdvisory(in) || s.rt.classify != nil && s.rt.classify(in) == committedRead
}

// isAdvisory reports whether a request lists or describes. Other requests' writes must not make it fail,
// because Apache's admin client gives up on ListTransactions after COORDINATOR_NOT_AVAILABLE.
func (s *shard[In, Out]) isAdvisory(in In) bool {
	return s.rt.classify != nil && s.rt.classify(in) == advisoryRead
}

// stall is a period in which the shard's committed offset has not moved for at least WriteTimeout.
type stall[In Input[Out], Out any] struct {
	committed batch.Offset
	readEnd   batch.Offset // the high watermark at its start. The shard may not have been told of that commit.
	since     time.Time
	waiting   []call[In, Out] // reads that wait for the load, at most QueueSize
	overdue   bool            // reads among the held replies wait for it too

	cancel context.CancelFunc // ends the load; nil until it starts
	loaded chan struct{}      // closed once core is set
	core   Core[In, Out]      // nil if the load failed

	hasDeletions bool // core has stepped the shard's deletions
}

// beginStall is called when a reply times out and nothing was committed while it waited.
func (s *shard[In, Out]) beginStall(now time.Time, committed batch.Offset) {
	if s.stall == nil {
		readEnd := max(committed, min(s.log.HW(), s.end))
		s.stall = &stall[In, Out]{committed: committed, readEnd: readEnd, since: now, loaded: make(chan struct{})}
	}
}

// endStall drops the second core, and queues the reads that waited for it again.
func (s *shard[In, Out]) endStall() {
	st := s.stall
	if s.stall = nil; st == nil || st.cancel == nil {
		return
	}
	st.cancel()
	for _, c := range st.waiting {
		if code := s.submit(c.in, false, c.done); code != kerr.None {
			c.done(c.in.Reject(code))
		}
	}
}

// refuseWhileStalled rejects a sharedRequest during a stall, and reports whether it did.
func (s *shard[In, Out]) refuseWhileStalled(c call[In, Out]) bool {
	if s.stall == nil || s.rt.classify == nil || s.rt.classify(c.in) != sharedRequest ||
		s.stall.committed != batch.Offset(s.committed.Load()) {
		return false
	}
	c.done(c.in.Reject(kerr.CoordinatorNotAvailable))
	return true
}

// divertRead takes over a call that the second core can answer, and reports whether it did.
func (s *shard[In, Out]) divertRead(c call[In, Out]) bool {
	if !s.mayDivert(c.in) {
		return false
	}
	s.stall.waiting = append(s.stall.waiting, c)
	s.startLoadForReads()
	return true
}

// mayDivert reports whether the shard is stalled, and the second core can answer a request.
func (s *shard[In, Out]) mayDivert(in In) bool {
	st := s.stall
	if st == nil || s.rt.classify == nil || len(st.waiting) >= s.rt.cfg.QueueSize {
		return false
	}
	kind := s.rt.classify(in)
	return kind == advisoryRead || kind == committedRead && st.readEnd >= s.inheritedEnd
}

// divertHeldReads takes over the reads whose replies wait for a commit.
func (s *shard[In, Out]) divertHeldReads() {
	for i := range s.held {
		s.held[i].replies = slices.DeleteFunc(s.held[i].replies, func(r Reply[Out]) bool {
			c, ok := s.refs[r.Ref]
			if !ok || !s.divertRead(c) {
				return false
			}
			delete(s.refs, r.Ref)
			return true
		})
	}
}

// startLoadForReads begins to load the second core, once in a stall.
func (s *shard[In, Out]) startLoadForReads() {
	if st := s.stall; st.cancel == nil {
		var ctx context.Context
		ctx, st.cancel = context.WithCancel(s.term)
		end := max(st.readEnd, s.inheritedEnd)
		s.rt.wg.Go(func() { s.loadForReads(ctx, st, end) })
	}
}

// loadForReads has a goroutine of its own, so that the shard resumes at once when the stall ends.
func (s *shard[In, Out]) loadForReads(ctx context.Context, st *stall[In, Out], end batch.Offset) {
	select {
	case s.rt.loads <- struct{}{}:
		defer func() { <-s.rt.loads }()
	case <-ctx.Done():
		return
	}
	s.rt.limitedLog.Warn("the coordinator's partition commits nothing; answering reads from its last commit",
		"topic", s.rt.cfg.Name, "partition", s.n, "offset", end)
	core, err := s.replay(ctx, s.log.LogStart(), end)
	switch {
	case ctx.Err() != nil:
		return
	case err != nil:
		s.rt.limitedLog.Error("cannot load the last commit", "topic", s.rt.cfg.Name, "partition", s.n, "error", err)
	case core == nil:
		core = s.rt.newCore(s)
	}
	st.core = core
	close(st.loaded)
	s.poke()
}

// answerReads serves the diverted reads once the second core is loaded. That core is never told Loaded and
// its time stands still, so it runs no timer and writes nothing.
func (s *shard[In, Out]) answerReads() {
	st := s.stall
	if st == nil {
		return
	}
	select {
	case <-st.loaded:
	default:
		return
	}
	if st.core != nil && !st.hasDeletions {
		s.applyDeletions(st)
	}
	if st.overdue {
		st.overdue = false
		s.divertHeldReads()
	}
	for _, c := range st.waiting {
		if st.core == nil {
			c.done(c.in.Reject(kerr.CoordinatorNotAvailable))
			continue
		}
		st.core.Step(st.since, noRequest+1, c.in)
		c.done(st.core.Drain().Replies[0].Out)
	}
	st.waiting = nil
}
