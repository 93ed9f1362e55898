package group

import (
	"maps"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/format/record"
)

// writeRecord appends a record of a consumer, share or streams group, or a tombstone if value is nil. name is
// the member id or the regular expression in the record's key, and is empty for a record of the whole group.
func (c *Core) writeRecord(g *group, kind record.GroupKind, name string, value []byte) {
	k := record.GroupKey{Kind: kind, Group: g.id, Name: name}
	c.appendRecord(k.Encode(), value)
	if isEpochRecord(kind, value) {
		g.stateSince = c.nowMillis() // A rollback leaves this, which only keeps offsets for longer.
	}
}

func (c *Core) writeConsumerEpoch(g *group) {
	v := record.ConsumerGroup{Epoch: g.consumer.epoch, MetadataHash: g.consumer.metadataHash}
	c.writeRecord(g, record.KindConsumerGroup, "", v.Encode())
}

func (c *Core) writeAssignmentEpoch(g *group) {
	v := record.ConsumerTarget{Epoch: g.consumer.assignmentEpoch, Timestamp: g.consumer.assignedAt}
	c.writeRecord(g, record.KindConsumerTarget, "", v.Encode())
}

func (c *Core) writeMemberTarget(g *group, id string) {
	v := record.ConsumerTargetOf{Topics: g.consumer.target[id].toRecord()}
	c.writeRecord(g, record.KindConsumerTargetOf, id, v.Encode())
}

func (c *Core) writeMemberMetadata(g *group, m *consumerMember) {
	v := record.ConsumerMember{
		InstanceID: m.instance, RackID: m.rack, ClientID: m.clientID, ClientHost: m.clientHost,
		Topics: m.topics, Regex: &m.regex, RebalanceTimeout: int32(m.rebalanceTimeout.Milliseconds()),
	}
	v.Assignor = nullable.NullIfEmpty(m.assignor)
	if m.classic != nil {
		v.Classic = &record.ClassicMember{SessionTimeout: int32(m.classic.sessionTimeout.Milliseconds())}
		for _, p := range m.classic.protocols {
			v.Classic.Protocols = append(v.Classic.Protocols, record.ClassicProtocol{
				Name: p.Name, Metadata: p.Metadata,
			})
		}
	}
	c.writeRecord(g, record.KindConsumerMember, m.id, v.Encode())
}

func (c *Core) writeCurrentAssignment(g *group, m *consumerMember) {
	v := record.ConsumerCurrent{
		Epoch: m.epoch, PreviousEpoch: m.previousEpoch, State: m.state,
		Assigned: m.assigned.toRecord(), Revoking: m.revoking.toRecord(),
	}
	c.writeRecord(g, record.KindConsumerCurrent, m.id, v.Encode())
}

// appendConsumerGroupTombstones deletes all records of a consumer group except its offsets. The members come
// first, because a coordinator that replays the log expects the group to be empty when it is deleted.
func (c *Core) appendConsumerGroupTombstones(g *group) {
	s := g.consumer
	ids := map[string]struct{}{}
	for id := range s.target {
		ids[id] = struct{}{}
	}
	for _, m := range s.allMembers() {
		ids[m.id] = struct{}{}
	}
	for _, kind := range []record.GroupKind{
		record.KindConsumerCurrent, record.KindConsumerTargetOf, record.KindConsumerMember,
	} {
		for _, id := range slices.Sorted(maps.Keys(ids)) {
			c.writeRecord(g, kind, id, nil)
		}
	}
	for _, re := range slices.Sorted(maps.Keys(s.regexes)) {
		c.writeRecord(g, record.KindConsumerRegex, re, nil)
	}
	c.writeRecord(g, record.KindConsumerTarget, "", nil)
	c.writeRecord(g, record.KindConsumerPartitions, "", nil) // Brokers before Kafka 4.1 wrote this record.
	c.writeRecord(g, record.KindConsumerGroup, "", nil)
}

// replayConsumer applies a record of a consumer group (kinds 3 to 8 and 16).
func (c *Core) replayConsumer(k *record.GroupKey, value []byte) error {
	g := c.group(k.Group)
	if value == nil {
		if g != nil && g.consumer != nil {
			c.replayConsumerTombstone(g, k)
			c.dropIfNoRecords(g)
		}
		return nil
	}
	if g == nil {
		g = c.newGroup(k.Group)
	}
	if g.consumer == nil {
		c.clearClassicState(g)
		g.consumer, g.share, g.streams = newConsumerGroup(), nil, nil
	}
	err := c.replayConsumerValue(g, k, value)
	c.dropIfNoRecords(g)
	return err
}

func (c *Core) replayConsumerTombstone(g *group, k *record.GroupKey) {
	s := g.consumer
	switch k.Kind {
	case record.KindConsumerGroup:
		s.hasGroupRecord = false
	case record.KindConsumerMember:
		s.swapMember(k.Name, nil)
		c.stopMemberTimers(s, k.Name)
	case record.KindConsumerTargetOf:
		delete(s.target, k.Name)
	case record.KindConsumerCurrent:
		if m := s.member(k.Name); m != nil {
			n := *m
			n.epoch, n.previousEpoch, n.state, n.assigned, n.revoking = staticLeaveEpoch, 0, memberStable, nil, nil
			s.swapMember(k.Name, &n)
		}
	case record.KindConsumerRegex:
		s.swapRegex(k.Name, nil)
	default:
		// The tombstone of the assignment epoch needs no action, because that epoch is dropped with the group.
		// The core keeps no partition metadata (kind 4) in memory.
	}
	if s.hasNoRecords() {
		g.consumer = nil
	}
}

func (c *Core) replayConsumerValue(g *group, k *record.GroupKey, value []byte) error {
	s := g.consumer
	switch k.Kind {
	case record.KindConsumerGroup:
		v, err := record.DecodeConsumerGroup(value)
		if err != nil {
			return err
		}
		s.epoch, s.metadataHash, s.hasGroupRecord = v.Epoch, v.MetadataHash, true
	case record.KindConsumerTarget:
		v, err := record.DecodeConsumerTarget(value)
		if err != nil {
			return err
		}
		s.assignmentEpoch, s.assignedAt = v.Epoch, v.Timestamp
	case record.KindConsumerTargetOf:
		v, err := record.DecodeConsumerTargetOf(value)
		if err != nil {
			return err
		}
		s.target[k.Name] = partitionSetFromRecord(v.Topics)
	case record.KindConsumerMember, record.KindConsumerCurrent:
		return replayConsumerMember(s, k, value)
	case record.KindConsumerRegex:
		v, err := record.DecodeConsumerRegex(value)
		if err != nil {
			return err
		}
		topics := slices.Sorted(slices.Values(v.Topics))
		s.swapRegex(k.Name, &resolvedRegex{topics: topics, imageOffset: v.Version, resolvedAt: v.Timestamp})
	default: // Partition metadata (kind 4) is ignored: Kafka 4.1 replaced it by the metadata hash.
	}
	return nil
}

// replayConsumerMember applies a member's metadata or its current assignment. After compaction either record
// may come first.
func replayConsumerMember(s *consumerGroup, k *record.GroupKey, value []byte) error {
	m := consumerMember{id: k.Name}
	if old := s.member(k.Name); old != nil {
		m = *old
	}
	if k.Kind == record.KindConsumerCurrent {
		v, err := record.DecodeConsumerCurrent(value)
		if err != nil {
			return err
		}
		m.epoch, m.previousEpoch, m.state = v.Epoch, v.PreviousEpoch, v.State
		m.assigned = assignedSetFromRecord(v.Assigned, v.Epoch)
		m.revoking = assignedSetFromRecord(v.Revoking, v.Epoch)
	} else {
		v, err := record.DecodeConsumerMember(value)
		if err != nil {
			return err
		}
		m.setMetadata(&v)
	}
	s.swapMember(m.id, &m)
	return nil
}

func (m *consumerMember) setMetadata(v *record.ConsumerMember) {
	m.instance, m.rack, m.clientID, m.clientHost = v.InstanceID, v.RackID, v.ClientID, v.ClientHost
	m.topics = slices.Compact(slices.Sorted(slices.Values(v.Topics)))
	m.regex, m.assignor = nullable.ValueOr(v.Regex, ""), nullable.ValueOr(v.Assignor, "")
	m.rebalanceTimeout = time.Duration(v.RebalanceTimeout) * time.Millisecond
	m.classic = nil
	if v.Classic != nil {
		m.classic = &classicMetadata{sessionTimeout: time.Duration(v.Classic.SessionTimeout) * time.Millisecond}
		for _, p := range v.Classic.Protocols {
			m.classic.protocols = append(m.classic.protocols, Protocol{p.Name, slices.Clone(p.Metadata)})
		}
	}
}

// resumeConsumerGroup starts the timers of a group after a load or a rollback. It also rebuilds
// consumerGroup.owners, which a replay can leave wrong. For example, member A has revoked a partition, and
// member B now owns it. If compaction during the load removes the record of A's revocation, replaying A's
// later records can overwrite or remove the entry that names B as the owner.
func (c *Core) resumeConsumerGroup(g *group) {
	for _, m := range g.consumer.allMembers() {
		g.consumer.swapMember(m.id, m)
		c.renewConsumerSession(g, m)
		if m.state == memberUnrevoked {
			c.timers.set(c.timersOf(g, m.id).rebalance, c.now.Add(m.rebalanceTimeout))
		}
	}
}
