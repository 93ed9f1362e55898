package fetch

import (
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/broker/fetchsession"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// A fetch session may hold tens of thousands of partitions, nearly all idle. An idle partition is suspended:
// the session skips it until the partition reports a change, which resumes it. So the cost of a fetch depends
// only on the partitions that have changed.
//
// Invariant: reading a suspended partition would add nothing to the reply. Its answer depends on three
// things, and a change of each resumes it: the fetch position (Session.Put), the client and its permissions
// (Suspensions.SetReader), and the partition's state (waiting.Watch).

const (
	// SmallSession is the largest number of partitions that are cheaper to read for a follower than to suspend
	// and resume. A larger session suspends a partition as soon as the client is up to date on it.
	SmallSession = 16
	// smallConsumerSession is the same for a consumer, whose suspensions take no partition's mutex.
	smallConsumerSession = 4
	// SuspendAfterResponses is the number of responses without a change after which a follower's small session
	// suspends a partition. It does so at once if a fetch times out. A consumer's small session suspends
	// nothing.
	SuspendAfterResponses = 16
)

func (q *fetch) hasLargeSession() bool {
	if q.replicaID >= 0 {
		return q.session.Len() > SmallSession
	}
	return q.session.Len() > smallConsumerSession
}

// loadSession resumes the partitions that this request must not skip, and replaces the request's partitions
// with the session's partitions that are not suspended, in the session's order.
func (q *fetch) loadSession(r *wire.Request) {
	if q.session == nil {
		return
	}
	if q.replicaID >= 0 || q.hasLargeSession() || q.session.Attachment != nil {
		s := fetchsession.SuspensionsOf(q.session)
		s.SetReader(fetchsession.Reader{
			ReplicaID: q.replicaID, Version: q.version, ReadCommitted: q.readCommitted, Rack: q.rack,
			Permissions: q.permissionsIdentity(r, s.Topic),
			OfflineDirs: q.b.Metrics.LogDirs.OfflineLogDirs.Load(),
		})
		if q.replicaID >= 0 {
			s.Changes.RecordFetch(time.Now())
		}
		s.ResumeChanged(nil)
		q.suspensions = s
	}
	q.partitions = q.partitions[:0]
	for p := q.session.First(); p != nil; p = p.Next() {
		q.addSessionEntry(p)
	}
}

// addResumedPartitions adds the partitions that have changed since loadSession to the request. They need no
// authorization: they had it when they were suspended, and loadSession has found the permissions unchanged.
func (q *fetch) addResumedPartitions() {
	if q.suspensions != nil && q.isReread {
		q.suspensions.ResumeChanged(q.addSessionEntry)
	}
}

// suspendIdlePartitions suspends the partitions on which the client is up to date. It must run after
// selectForReply.
func (q *fetch) suspendIdlePartitions() {
	// Other negative replica ids belong to tools and to repairs, which may read beyond the high watermark.
	if q.suspensions == nil || q.replicaID < -1 {
		return
	}
	isLarge := q.hasLargeSession()
	leaderMayRedirect := q.readsByRack() && !q.isInConsumersRack()
	for i := range q.partitions {
		f := &q.partitions[i]
		if !f.isUpToDate() {
			continue
		}
		var watched bool
		if q.replicaID >= 0 {
			isDue := isLarge || q.timedOut || f.sessionEntry.IdleResponses() >= SuspendAfterResponses
			watched = isDue && q.watchForFollower(f)
		} else {
			// A leader's choice of a read replica depends on the followers' progress, which no watch reports.
			watched = isLarge && (!leaderMayRedirect || !f.role.Leading) && q.watchForConsumer(f)
		}
		if watched {
			q.session.Suspend(f.sessionEntry)
			q.suspensions.Topic = f.hosted.Topic()
		}
	}
}

// watchForFollower starts to watch a partition, if the leader knows the follower's position and the follower
// knows the leader's offsets.
func (q *fetch) watchForFollower(f *fetchPartition) bool {
	return f.result.hw == f.offset && f.positionRecordedIn == f.role && !q.followerLacksLogStart(f) &&
		f.hosted.SuspendFollower(meta.NodeID(q.replicaID), f.role, f.result.logStart, f.offset,
			q.suspensions.Watch(f.sessionEntry))
}

// watchForConsumer starts to watch a partition, unless that has changed since the read. It checks for changes
// after it has added the watch, so that none is missed. It does not take the partition's mutex, which a
// stalled write may hold.
func (q *fetch) watchForConsumer(f *fetchPartition) bool {
	p, w := f.hosted, q.suspensions.Watch(f.sessionEntry)
	p.Fetches.List(q.isolation()).AddWatch(w)
	if q.changedSinceRead(f) || p.HW() != f.result.hw || p.LEO() < f.offset || p.Offline() ||
		p.Roles.LeadershipEnded() {
		w.Cancel()
		return false
	}
	return true
}

// isInConsumersRack reports whether this broker is in the rack that the consumer has sent.
func (q *fetch) isInConsumersRack() bool {
	self := q.b.Image().Broker(q.b.NodeID)
	return self.Active() && self.Rack == q.rack
}
