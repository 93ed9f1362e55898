package healthquery

import (
	"context"
	"slices"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/web/kafkaquery"
)

// observeMirrors adds the status of the mirrored topics, after the brokers have been observed. It sends
// nothing if there are no such topics.
func (k *Collector) observeMirrors(ctx context.Context, c *health.Cluster) {
	if !slices.ContainsFunc(c.Mirrors, (*health.Mirror).NeedsStatus) {
		return
	}
	const what = "the mirrors"
	b := statusBroker(c)
	if b == nil || b.Contact != health.Answered { // That has a finding or a gap of its own.
		for _, m := range c.Mirrors {
			m.Unknown = true
		}
		why := "no leader of " + mirrorlog.Topic + " was reached"
		c.Gaps = append(c.Gaps, health.Gap{Kind: health.Unavailable, What: what, Why: why})
		return
	}
	if err := kafkaquery.ReadMirrorStatus(ctx, k.Brokers.To(b.ID, b.Addr), c.Mirrors); err != nil {
		g := gap(what, err)
		if g.Kind == health.Denied {
			g.Kind = health.DeniedMirrors
		}
		c.Gaps = append(c.Gaps, g)
	}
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
