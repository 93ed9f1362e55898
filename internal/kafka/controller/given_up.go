package controller

import (
	"maps"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/quorum"
)

// An operator brings back a partition whose brokers are gone by reassigning it away from them. If its topic
// allows unclean elections, a new replica is elected one unclean.leader.election.interval.ms later, which is
// the longest that Apache Kafka waits. A broker that was only restarting has returned by then. Apache's
// controller in ZooKeeper mode holds no such election, and neither does Kalda's.
//
// The metadata does not show whether a move began with a leader, so only the active controller knows of the
// request. After a failover the partition waits for the election that the tools name.

// givenUp is a reassignment that has given up all replicas of a partition without a leader.
type givenUp struct {
	leaderEpoch int32 // It applies only until the partition has a leader.
	electAt     time.Time
}

// noteGivenUp schedules the elections for the reassignments of a request, given the image before it.
func (c *Controller) noteGivenUp(before *meta.Image, reassigned []meta.Reassignment, at time.Time) {
	l, electAt := c.active, at.Add(c.cfg.UncleanInterval)
	for _, in := range reassigned {
		t := l.pending.Topic(in.Topic)
		old, next := before.Topic(in.Topic).Partition(in.Partition), t.Partition(in.Partition)
		if c.cfg.ZooKeeper || old.Leader != meta.NoNode || len(old.Adding) > 0 || !next.RemovesAllOriginals() {
			continue
		}
		if l.givenUp == nil {
			l.givenUp = map[ident.TopicIDPartition]givenUp{}
		}
		id := ident.TopicIDPartition{TopicID: t.ID, Partition: in.Partition}
		l.givenUp[id] = givenUp{next.LeaderEpoch, electAt}
		l.nextOfflineCheck = time.Time{}
	}
}

// electGivenUp holds those elections that are due, and returns when the next is, or limit if that is earlier.
func (c *Controller) electGivenUp(now, limit time.Time, w quorum.Writer) time.Time {
	l := c.active
	maps.DeleteFunc(l.givenUp, func(id ident.TopicIDPartition, g givenUp) bool {
		p := l.pending.TopicByID(id.TopicID).Partition(id.Partition)
		return p == nil || p.LeaderEpoch != g.leaderEpoch || !p.RemovesAllOriginals()
	})
	if len(l.givenUp) == 0 {
		return limit
	}
	recs := c.Planner(w).ElectPartialCopies(func(t *meta.Topic, index int32) bool {
		g, found := l.givenUp[ident.TopicIDPartition{TopicID: t.ID, Partition: index}]
		return found && !now.Before(g.electAt)
	})
	c.writeElections(w, recs)
	for _, g := range l.givenUp {
		if g.electAt.After(now) && g.electAt.Before(limit) {
			limit = g.electAt
		}
	}
	return limit
}
