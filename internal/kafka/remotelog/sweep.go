package remotelog

import (
	"maps"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/tier"
	"github.com/kalda/kalda/internal/format/tiering"
)

// The segments of a deleted topic are deleted by the leader of their partition of the metadata topic, because
// that partition, unlike the deleted one, gets a new leader after a failure. The last leader of the deleted
// partition deletes them too, in case the metadata partition is led by an Apache Kafka broker, which does
// not.

// unknownTopicGrace is how old the segments of an unknown topic must be to cause a warning.
const unknownTopicGrace = time.Minute

func (t *Tier) leads(c *catalog) bool {
	p := t.cfg.Table().TopicByID(c.topic).Partition(c.number)
	return p != nil && p.IsLeader()
}

// sweeps reports whether this broker looks for deleted topics in a catalog.
func (t *Tier) sweeps(c *catalog) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.led) > 0 || t.leads(c)
}

// startSweep starts a task for the segments of deleted topics.
//
// A topic that is unknown has not necessarily been deleted: it may be newer than this broker's metadata, or
// have been lost with a quorum. So a segment is deleted only if this broker has seen the topic's deletion, or
// the segment's deletion has already started.
func (t *Tier) startSweep(c *catalog) {
	var deleted []*tier.Segment
	var unknown []tiering.Partition
	image, leads, now := t.cfg.Image(), t.leads(c), t.cfg.Now()
	c.mu.Lock()
	for p := range c.state.Partitions() {
		if image.TopicByID(p.TopicID) != nil || !leads && !c.led[p] {
			continue
		}
		removed := image.WasRemoved(p.TopicID)
		for _, s := range c.state.Segments(p).All() {
			if removed || !isLive(s) {
				deleted = append(deleted, s)
			} else if !c.reported[p] && now.Sub(time.UnixMilli(s.EventTime)) > unknownTopicGrace {
				c.reported[p], unknown = true, append(unknown, p)
			}
		}
	}
	maps.DeleteFunc(c.led, func(p tiering.Partition, _ bool) bool {
		state := image.TopicByID(p.TopicID).Partition(p.Number)
		reassigned := state != nil && !slices.Contains(state.Replicas, t.self)
		return reassigned || len(c.state.Segments(p).All()) == 0
	})
	c.mu.Unlock()
	for _, p := range unknown {
		t.cfg.Log.Warn("keeping the remote segments of an unknown topic, whose deletion this broker has not seen. "+
			"Delete them yourself if they are not needed", "objects", t.prefix+p.Folder())
	}
	if len(deleted) > 0 {
		t.start(&c.sweep, &t.deleters, c, func() error { return t.deleteSegments(c, nil, deleted) })
	}
}

func isLive(s *tier.Segment) bool { return s.State != tiering.DeleteStarted }
