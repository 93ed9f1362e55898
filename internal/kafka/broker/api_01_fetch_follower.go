package broker

import (
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// A follower's session may hold tens of thousands of partitions, nearly all idle. An idle one is suspended:
// the session skips it until the partition reports a change. So a fetch costs work only for the active ones.

// suspendAfter is after how many responses without news a partition is suspended. A fetch that times out
// suspends at once.
const suspendAfter = 16

// resumedParts collects the suspended partitions of a session that have changed, each at most once for each
// suspension.
type resumedParts struct {
	waiters partition.Waiters // the session's parked fetch

	mu        sync.Mutex
	parts     []*replica.Part
	lastFetch time.Time // when the session's latest request arrived
}

func (r *resumedParts) noteFetch(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastFetch = now
}

func (r *resumedParts) add(p *replica.Part) (lastFetch time.Time) {
	r.mu.Lock()
	r.parts = append(r.parts, p)
	first, lastFetch := len(r.parts) == 1, r.lastFetch
	r.mu.Unlock()
	if first {
		r.waiters.WakeAll()
	}
	return lastFetch
}

func (r *resumedParts) empty() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.parts) == 0
}

func (r *resumedParts) drain() (parts []*replica.Part) {
	r.mu.Lock()
	defer r.mu.Unlock()
	parts, r.parts = r.parts, nil
	return parts
}

// resumed is nil unless the request has a follower's session.
func (q *fetch) resumed() *resumedParts {
	if q.session == nil || q.access != fetchAll { // Resumed partitions are not authorized one by one.
		return nil
	}
	r, _ := q.session.Attachment.(*resumedParts)
	return r
}

// addResumed adds the partitions that have changed since their suspension to the request.
func (q *fetch) addResumed() {
	if r := q.resumed(); r != nil {
		if !q.reread {
			r.noteFetch(time.Now())
		}
		for _, p := range r.drain() {
			if q.session.Resume(p) {
				q.addSessionPart(p)
			}
		}
	}
}

// suspendIdle suspends the partitions about which the follower knows everything. It runs after choose.
func (q *fetch) suspendIdle() {
	r := q.resumed()
	if r == nil {
		return
	}
	for i := range q.list {
		f := &q.list[i]
		part := f.part
		if f.got.code != kerr.None || f.got.diverging || f.got.hw != f.offset || !q.expired &&
			part.IdleRounds() < suspendAfter {
			continue
		}
		resume := func() time.Time { return r.add(part) }
		if f.p.SuspendFollower(meta.NodeID(q.replica), f.role, f.got.start, f.offset, resume) {
			q.session.Suspend(part)
		}
	}
}

// updateFollowerState gives the partition the follower's position, on the first read only: a parked request
// says nothing about the present.
func (q *fetch) updateFollowerState(f *fetchPart) kerr.Code {
	if q.reread {
		return kerr.None
	}
	return f.p.UpdateFollowerState(f.role.LeaderEpoch, replica.FollowerFetch{
		Replica: meta.NodeID(q.replica), BrokerEpoch: q.brokerEpoch, Connection: q.connection,
		LogStart: f.logStart, LogEnd: f.offset, NoSpace: f.noSpace, Expired: f.expired,
	}, &q.committedNow)
}

// hasNewsForFollower reports whether a follower should be answered even without records. DeleteRecords waits
// until followers know the log start, and their consumers wait for the high watermark.
func (q *fetch) hasNewsForFollower(f *fetchPart) bool {
	if q.replica < 0 || f.part == nil {
		return false
	}
	hw, start := f.part.LastTold()
	return start >= 0 && f.got.start != start || q.b.env.FollowerReads && f.got.hw != hw
}

// owesConfirmation reports whether a read on the leader waits for this follower's next fetch.
func (q *fetch) owesConfirmation(f *fetchPart) bool {
	return q.replica >= 0 && f.p.OwesConfirmation(meta.NodeID(q.replica))
}

// throttled reports whether a follower that is out of sync has to wait for the replication quota. One that
// has reached the high watermark does not: it may be joining the ISR, and producers already wait for it then.
func (q *fetch) throttled(f *fetchPart) bool {
	return q.replica >= 0 && f.p.LeaderThrottled() && !f.role.InISR(meta.NodeID(q.replica)) &&
		f.offset < f.p.HW() && q.b.leaderThrottle.Record(0)
}

// countReplicated counts the records of a response to a follower.
func (q *fetch) countReplicated() {
	q.b.m.ReplicationBytesOut.Add(int64(q.total))
	for i := range q.list {
		if f := &q.list[i]; f.got.size() > 0 && f.p.LeaderThrottled() {
			q.b.leaderThrottle.Record(f.got.size())
		}
	}
}
