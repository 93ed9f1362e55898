package group

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/format/record"
)

// Replay applies a record read from the log. producer is the producer id of the record's transaction, or -1.
// A record of an unknown kind is skipped with a warning. For a record that cannot be decoded, Replay returns
// an error. The caller may skip that record too, so that one bad record does not make all groups of the
// partition unavailable.
func (c *Core) Replay(offset, producer, timestamp int64, key, value []byte) error {
	k, err := record.DecodeGroupKey(key)
	if err != nil {
		return fmt.Errorf("offset %d: %w", offset, err)
	}
	switch {
	case !k.Known():
		c.cfg.Warn("skipped a group coordinator record of an unknown kind", "kind", int16(k.Kind), "offset", offset)
	case k.Kind <= record.KindOffsetCommit:
		err = c.replayOffset(&k, producer, value)
	case k.Kind == record.KindClassicGroup:
		err = c.replayClassicGroup(k.Group, value)
	case k.Kind <= record.KindConsumerLast || k.Kind == record.KindConsumerRegex:
		err = c.replayConsumer(&k, value)
	case k.Kind >= record.KindShareFirst && k.Kind <= record.KindShareLast:
		err = c.replayShare(&k, value)
	default:
		err = c.replayStreams(&k, value)
	}
	if err != nil {
		return fmt.Errorf("offset %d, group %q: %w", offset, k.Group, err)
	}
	if isEpochRecord(k.Kind, value) {
		c.group(k.Group).stateSince = timestamp
	}
	return nil
}

func (c *Core) replayOffset(k *record.GroupKey, producer int64, value []byte) error {
	tp := ident.TopicPartition{Topic: k.Topic, Partition: k.Partition}
	g := c.group(k.Group)
	c.offsetSequence++
	if value == nil {
		if g != nil {
			c.resetOffset(g, tp, nil)
			c.takePendingOffsets(g, tp)
			c.dropIfNoRecords(g)
		}
		return nil
	}
	v, err := record.DecodeOffsetValue(value)
	if err != nil {
		return err
	}
	if g == nil {
		g = c.newGroup(k.Group)
	}
	o := &committedOffset{
		offset:      v.Offset,
		leaderEpoch: v.LeaderEpoch,
		metadata:    v.Metadata,
		commitTime:  v.CommitTimestamp,
		expireTime:  v.ExpireTimestamp,
		topicID:     v.TopicID,
		sequence:    c.offsetSequence,
	}
	if producer < 0 {
		c.storeOffset(g, tp, o)
		return nil
	}
	c.setPendingOffset(g, tp, producer, o)
	return nil
}

// ReplayTxnMarker applies a transaction's marker: a commit makes the producer's pending offsets the committed
// ones, and an abort discards them. A committed offset is not replaced if its record comes after the pending
// offset's record in the log. A group that is left without offsets is kept until the next expiry check,
// because a member may be joining it.
func (c *Core) ReplayTxnMarker(producer int64, commit bool) {
	for gp := range c.pendingByProducer[producer] { // The partitions are distinct, so any order will do.
		g, tp := c.group(gp.group), gp.TopicPartition
		o := g.pendingOffsets[tp][producer]
		c.removePendingOffset(g, tp, producer)
		if old := g.offsets[tp]; commit && (old == nil || old.sequence < o.sequence) {
			c.storeOffset(g, tp, o)
		}
		// If the committed offset belongs to a deleted topic, its tombstone may have been postponed, because that
		// tombstone would also have removed the pending offset. It can be written now.
		c.scheduleTombstoneRetry(g.offsets[tp])
	}
}

// takePendingOffsets removes a partition's offsets from all open transactions, and returns them.
func (c *Core) takePendingOffsets(g *group, tp ident.TopicPartition) pendingCommits {
	taken := maps.Clone(g.pendingOffsets[tp])
	for producer := range taken {
		c.removePendingOffset(g, tp, producer)
	}
	return taken
}

// setPendingOffset makes o the offset that the producer's transaction will commit for the partition.
func (c *Core) setPendingOffset(g *group, tp ident.TopicPartition, producer int64, o *committedOffset) {
	if c.pendingByProducer[producer] == nil {
		c.pendingByProducer[producer] = pendingPartitions{}
	}
	if g.pendingOffsets == nil {
		g.pendingOffsets = map[ident.TopicPartition]pendingCommits{}
	}
	if g.pendingOffsets[tp] == nil {
		g.pendingOffsets[tp] = pendingCommits{}
		c.offsetTopics.add(1, tp.Topic)
	}
	c.pendingByProducer[producer][groupPartition{g.id, tp}] = struct{}{}
	g.pendingOffsets[tp][producer] = o
}

// hasClassicState reports whether the group has a classic group record or classic members.
func (g *group) hasClassicState() bool { return g.hasClassicRecord || len(g.members) > 0 }

// isClassic reports whether the group is not a consumer, share or streams group. That includes a simple
// group, which only stores offsets.
func (g *group) isClassic() bool { return g.consumer == nil && g.share == nil && g.streams == nil }

// isNonClassicWithMembers reports whether the group is a consumer, share or streams group that has members.
func (g *group) isNonClassicWithMembers() bool {
	hasConsumers := g.consumer != nil && g.consumer.members.Len() > 0
	hasShareMembers := g.share != nil && g.share.members.Len() > 0
	hasStreamsMembers := g.streams != nil && g.streams.members.Len() > 0
	return hasConsumers || hasShareMembers || hasStreamsMembers
}

// dropIfNoRecords removes a group from memory if tombstones have deleted all of its records.
func (c *Core) dropIfNoRecords(g *group) {
	if g.isClassic() && len(g.offsets) == 0 && len(g.pendingOffsets) == 0 && !g.hasClassicState() {
		c.dropGroup(g)
	}
}

func (c *Core) replayClassicGroup(id string, value []byte) error {
	g := c.group(id)
	if value == nil {
		if g != nil {
			c.clearClassicState(g)
			c.dropIfNoRecords(g)
		}
		return nil
	}
	v, err := record.DecodeGroupValue(value)
	if err != nil {
		return err
	}
	if g == nil {
		g = c.newGroup(id)
	}
	c.clearClassicState(g)
	g.hasClassicRecord, g.consumer, g.share, g.streams = true, nil, nil, nil
	g.protocolType, g.generation, g.protocol = v.ProtocolType, v.Generation, v.Protocol
	for i := range v.Members {
		c.replayClassicMember(g, &v, &v.Members[i])
	}
	g.leader = nullable.ValueOr(v.Leader, "")
	g.protocolType = v.ProtocolType
	g.setState(stateEmpty, v.StateTimestamp)
	if len(g.members) > 0 {
		g.state = stateStable
	}
	g.computeSubscribedTopics()
	return nil
}

func (c *Core) replayClassicMember(g *group, v *record.GroupValue, r *record.GroupMember) {
	if g.member(r.ID) != nil {
		return
	}
	m := &classicMember{
		id:               r.ID,
		instance:         r.InstanceID,
		clientID:         r.ClientID,
		clientHost:       r.ClientHost,
		sessionTimeout:   time.Duration(r.SessionTimeout) * time.Millisecond,
		rebalanceTimeout: time.Duration(r.RebalanceTimeout) * time.Millisecond,
		assignment:       append([]byte{}, r.Assignment...),
	}
	if r.RebalanceTimeout < 0 {
		m.rebalanceTimeout = m.sessionTimeout
	}
	if v.Protocol != nil {
		m.protocols = []Protocol{{strings.Clone(*v.Protocol), append([]byte{}, r.Subscription...)}}
	}
	m.sessionTimer = newTimer(func() { c.onSessionTimeout(g, m) })
	g.addMember(m, v.ProtocolType)
}

// clearClassicState resets the state of the classic protocol, and keeps the offsets.
func (c *Core) clearClassicState(g *group) {
	g.removeMembers(g.members) // During a replay no request is parked and no session timer is set.
	g.hasClassicRecord, g.state, g.generation, g.protocolType, g.protocol = false, stateEmpty, 0, "", nil
	g.computeSubscribedTopics()
}

// Loaded starts the timers, after the last record was replayed. Members get a full session timeout to find
// the new coordinator.
func (c *Core) Loaded(now time.Time) {
	c.observeTimeAndImage(now)
	c.groups.Scan(func(_ string, g *group) bool {
		for _, m := range g.members {
			c.renewSession(m)
		}
		if g.consumer != nil {
			c.resumeConsumerGroup(g)
		}
		if g.streams != nil {
			c.resumeStreamsGroup(g)
		}
		if g.share != nil {
			g.share.members.Scan(func(id string, _ *shareMember) bool {
				c.renewShareMemberSession(g, id)
				return true
			})
		}
		c.restoreSubscriptionTimes(g)
		if len(g.members) > c.cfg.ClassicMaxSize { // The limit was lowered, and a rebalance enforces it.
			c.prepareRebalance(g, rebalanceCause{reason: causeTooLarge})
		}
		return true
	})
	c.scheduleExpiryCheck()
}
