package group

import (
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/format/record"
)

// replayShare applies a record of kinds 9 to 15.
func (c *Core) replayShare(k *record.GroupKey, value []byte) error {
	g := c.group(k.Group)
	if value == nil {
		if g != nil && g.shares != nil {
			c.replayShareGone(g, k)
			c.dropIfBare(g)
		}
		return nil
	}
	if g == nil {
		g = c.newGroup(k.Group)
	}
	if g.shares == nil {
		c.clearGroup(g)
		g.consumers, g.shares, g.streams = nil, newSharing(), nil
	}
	err := replayShareValue(g.shares, k, value)
	c.dropIfBare(g)
	return err
}

func (c *Core) replayShareGone(g *group, k *record.GroupKey) {
	s := g.shares
	s.version++
	switch k.Kind {
	case record.KindShareGroup:
		s.recorded = false
	case record.KindShareMember:
		s.swap(k.Name, nil)
		c.stopSharer(s, k.Name)
	case record.KindShareTargetOf:
		delete(s.target, k.Name)
	case record.KindShareCurrent:
		if m := s.member(k.Name); m != nil {
			n := *m
			n.epoch, n.previous, n.assigned = 0, 0, nil
			s.swap(k.Name, &n)
		}
	case record.KindShareTopics:
		s.states = nil
	default: // the target's epoch goes with the group, and kind 9 is nothing to us
	}
	if s.bare() {
		g.shares = nil
	}
}

func replayShareValue(s *sharing, k *record.GroupKey, value []byte) error {
	s.version++
	switch k.Kind {
	case record.KindShareGroup:
		v, err := record.DecodeShareGroup(value)
		if err != nil {
			return err
		}
		s.epoch, s.hash, s.recorded = v.Epoch, v.MetadataHash, true
	case record.KindShareTarget:
		v, err := record.DecodeConsumerTarget(value)
		if err != nil {
			return err
		}
		s.assignmentEpoch, s.assignedAt = v.Epoch, v.Timestamp
	case record.KindShareTargetOf:
		v, err := record.DecodeConsumerTargetOf(value)
		if err != nil {
			return err
		}
		s.target[k.Name] = partsOf(v.Topics)
	case record.KindShareMember, record.KindShareCurrent:
		return replaySharer(s, k, value)
	case record.KindShareTopics:
		v, err := record.DecodeShareTopics(value)
		if err != nil {
			return err
		}
		s.states = statesIn(&v)
	default: // kind 9, of before 4.1: the hash says the same
	}
	return nil
}

// replaySharer applies what a member said, or where it is. After compaction either may come first.
func replaySharer(s *sharing, k *record.GroupKey, value []byte) error {
	m := sharer{id: k.Name}
	if old := s.member(k.Name); old != nil {
		m = *old
	}
	if k.Kind == record.KindShareCurrent {
		v, err := record.DecodeShareCurrent(value)
		if err != nil {
			return err
		}
		m.epoch, m.previous, m.assigned = v.Epoch, v.PreviousEpoch, partsOf(v.Assigned)
	} else {
		v, err := record.DecodeShareMember(value)
		if err != nil {
			return err
		}
		m.rack, m.clientID, m.clientHost = v.RackID, v.ClientID, v.ClientHost
		m.topics = slices.Compact(slices.Sorted(slices.Values(v.Topics)))
	}
	s.swap(m.id, &m)
	return nil
}

func statesIn(v *record.ShareTopics) map[UUID]*shareTopic {
	states := map[UUID]*shareTopic{}
	at := func(t *record.ShareTopic) *shareTopic {
		x := states[UUID(t.TopicID)]
		if x == nil {
			x = &shareTopic{name: t.Name}
			states[UUID(t.TopicID)] = x
		}
		return x
	}
	for i := range v.Initializing {
		x := at(&v.Initializing[i])
		x.starting = union(x.starting, v.Initializing[i].Partitions)
	}
	for i := range v.Initialized {
		x := at(&v.Initialized[i])
		x.ready = union(x.ready, v.Initialized[i].Partitions)
	}
	for i := range v.Deleting {
		at(&v.Deleting[i]).leaving = true
	}
	return states
}

// buryShares takes everything of the protocol out of the log, members first, as a later reader wants it.
func (c *Core) buryShares(g *group) {
	ids := maps.Clone(g.shares.target)
	g.shares.members.Scan(func(id string, _ *sharer) bool {
		ids[id] = nil
		return true
	})
	for _, kind := range []record.GroupKind{
		record.KindShareCurrent, record.KindShareTargetOf, record.KindShareMember,
	} {
		for _, id := range slices.Sorted(maps.Keys(ids)) {
			c.writeConsumer(g, kind, id, nil)
		}
	}
	c.writeConsumer(g, record.KindShareTarget, "", nil)
	c.writeConsumer(g, record.KindShareTopics, "", nil)
	c.writeConsumer(g, record.KindShareGroup, "", nil)
}
