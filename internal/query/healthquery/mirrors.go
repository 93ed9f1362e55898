package healthquery

import (
	"context"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// observeMirrors adds the status of the mirrored topics, and the topics that mirrors omit, after the brokers
// have been observed. It sends nothing to a cluster that has never had a mirror.
func (k *Collector) observeMirrors(ctx context.Context, c *health.Cluster) {
	hasMirrors := slices.ContainsFunc(c.Mirrors, (*health.Mirror).NeedsStatus)
	hasStatus := slices.ContainsFunc(c.Topics, func(t health.Topic) bool { return t.Name == mirrorlog.Topic })
	if !hasMirrors && !hasStatus {
		return
	}
	// After a finished migration, nobody needs to be able to read the status.
	if g := k.readMirrors(ctx, c, hasStatus); g != nil && hasMirrors {
		c.Gaps = append(c.Gaps, *g)
	}
}

func (k *Collector) readMirrors(ctx context.Context, c *health.Cluster, hasStatus bool) *health.Gap {
	const what = "the mirrors"
	b := statusBroker(c)
	if b == nil || !isUsable(b) { // That has a finding or a gap of its own.
		for _, m := range c.Mirrors {
			m.Unknown = true
		}
		why := "no leader of " + mirrorlog.Topic + " was reached"
		return &health.Gap{Kind: health.Unavailable, What: what, Why: why}
	}
	leader, now := k.Brokers.To(b.ID, b.Addr), k.clusterTime(ctx, c)
	err := kafkaquery.ReadMirrorStatus(ctx, leader, c.Mirrors, now)
	if err == nil && hasStatus {
		var omitted []*health.Mirror
		omitted, err = kafkaquery.ReadOmittedTopics(ctx, leader, now)
		c.Mirrors = append(c.Mirrors, omitted...)
	}
	if err == nil {
		return nil
	}
	g := gap(what, err)
	if g.Kind == health.Denied {
		g.Kind = health.DeniedMirrors
	}
	return &g
}

// clusterTime returns the active controller's time if it tells, because the doctor's own clock may be wrong.
func (k *Collector) clusterTime(ctx context.Context, c *health.Cluster) time.Time {
	if c.OriginObserves || len(c.Quorum) == 0 {
		return time.Now()
	}
	q, err := kafkaquery.DescribeQuorum(ctx, k.Controller)
	if err != nil || leaderClock(q) < 0 {
		return time.Now()
	}
	return time.UnixMilli(leaderClock(q))
}

// statusBroker returns the leader of the status partition, or nil. If the metadata lacks that topic, any
// broker can tell whether it is missing or only hidden from the user.
func statusBroker(c *health.Cluster) *health.Broker {
	for _, t := range c.Topics {
		if t.Name == mirrorlog.Topic && len(t.Partitions) > mirrorlog.StatusPartition {
			return c.Broker(t.Partitions[mirrorlog.StatusPartition].Leader)
		}
	}
	for _, b := range c.Brokers {
		if b.Contact == health.Answered {
			return b
		}
	}
	return nil
}
