package group

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/format/record"
)

// Replay applies a record read from the log. producer is the transaction's, or -1. Records of kinds that
// don't exist yet are skipped with a warning, as is what can't be decoded: one bad record mustn't take all
// groups of the partition away.
func (c *Core) Replay(at, producer int64, key, value []byte) error {
	k, err := record.DecodeGroupKey(key)
	if err != nil {
		return fmt.Errorf("offset %d: %w", at, err)
	}
	switch {
	case !k.Known():
		c.cfg.Warn("record of an unknown kind skipped", "kind", int16(k.Kind), "offset", at)
	case k.Kind <= record.KindOffsetCommit:
		err = c.replayOffset(&k, producer, value)
	case k.Kind == record.KindClassicGroup:
		err = c.replayGroup(k.Group, value)
	case k.Kind <= record.KindConsumerLast || k.Kind == record.KindConsumerRegex:
		err = c.replayConsumer(&k, value)
	case k.Kind >= record.KindShareFirst && k.Kind <= record.KindShareLast:
		err = c.replayShare(&k, value)
	default:
		err = c.replayStreams(&k, value)
	}
	if err != nil {
		return fmt.Errorf("offset %d, group %q: %w", at, k.Group, err)
	}
	return nil
}

func (c *Core) replayOffset(k *record.GroupKey, producer int64, value []byte) error {
	tp := TopicPartition{k.Topic, k.Partition}
	g := c.group(k.Group)
	c.order++
	if value == nil {
		if g != nil {
			delete(g.offsets, tp)
			c.dropUnstable(g, tp)
			c.dropIfBare(g)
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
	o := &offset{
		at:        v.Offset,
		epoch:     v.LeaderEpoch,
		metadata:  v.Metadata,
		committed: v.CommitTimestamp,
		expires:   v.ExpireTimestamp,
		topicID:   v.TopicID,
		order:     c.order,
	}
	if producer < 0 {
		g.offsets[tp] = o
		return nil
	}
	c.pend(g, tp, producer, o)
	return nil
}

// ReplayEnd ends the producer's transaction: its offsets count, or never happened. An offset that was
// committed later in the log, outside of the transaction, stays. So does a group without offsets, until the
// next sweep: a member may be joining it.
func (c *Core) ReplayEnd(producer int64, commit bool) {
	for gp := range c.txns[producer] { // every one is about another partition: the order doesn't matter
		g, tp := c.group(gp.group), gp.TopicPartition
		o := g.unstable[tp][producer]
		c.unpend(g, tp, producer)
		if old := g.offsets[tp]; commit && (old == nil || old.order < o.order) {
			g.offsets[tp] = o
		}
		c.retryIfDeleted(g.offsets[tp]) // The pending offset may have kept its tombstone back.
	}
}

// dropUnstable takes a partition out of all open transactions, and returns what it took.
func (c *Core) dropUnstable(g *group, tp TopicPartition) pendingCommits {
	taken := maps.Clone(g.unstable[tp])
	for producer := range taken {
		c.unpend(g, tp, producer)
	}
	return taken
}

// pend makes o what the producer's transaction will commit.
func (c *Core) pend(g *group, tp TopicPartition, producer int64, o *offset) {
	if c.txns[producer] == nil {
		c.txns[producer] = pendingPartitions{}
	}
	if g.unstable == nil {
		g.unstable = map[TopicPartition]pendingCommits{}
	}
	if g.unstable[tp] == nil {
		g.unstable[tp] = pendingCommits{}
	}
	c.txns[producer][groupPartition{g.id, tp}] = struct{}{}
	g.unstable[tp][producer] = o
}

// classic says whether a record of the classic protocol stands for the group.
func (g *group) classic() bool { return g.recorded || len(g.members) > 0 }

// isClassic reports whether the group is of none of the newer protocols. It may consist only of offsets.
func (g *group) isClassic() bool { return g.consumers == nil && g.shares == nil && g.streams == nil }

// hasNewProtocolMembers reports whether a consumer, share or streams group has members.
func (g *group) hasNewProtocolMembers() bool {
	return g.consumers != nil && g.consumers.members.Len() > 0 ||
		g.shares != nil && g.shares.members.Len() > 0 || g.streams != nil && g.streams.members.Len() > 0
}

// dropIfBare forgets a group of which the log holds nothing any more.
func (c *Core) dropIfBare(g *group) {
	if g.isClassic() && len(g.offsets) == 0 && len(g.unstable) == 0 && !g.classic() {
		c.dropGroup(g)
	}
}

func (c *Core) replayGroup(id string, value []byte) error {
	g := c.group(id)
	if value == nil {
		if g != nil {
			c.clearGroup(g)
			c.dropIfBare(g)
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
	c.clearGroup(g)
	g.recorded, g.consumers, g.shares, g.streams = true, nil, nil, nil
	g.protocolType, g.generation, g.protocol = v.ProtocolType, v.Generation, v.Protocol
	for i := range v.Members {
		c.replayMember(g, &v, &v.Members[i])
	}
	g.leader = ""
	if v.Leader != nil {
		g.leader = *v.Leader
	}
	g.protocolType = v.ProtocolType
	g.become(empty, v.StateTimestamp)
	if len(g.members) > 0 {
		g.state = stable
	}
	g.subscribe()
	return nil
}

func (c *Core) replayMember(g *group, v *record.GroupValue, r *record.GroupMember) {
	if g.member(r.ID) != nil {
		return
	}
	m := &member{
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
	m.session = newTimer(func() { c.onSession(g, m) })
	g.add(m, v.ProtocolType)
}

// clearGroup forgets what the classic protocol knows of a group.
func (c *Core) clearGroup(g *group) {
	g.remove(g.members) // During a replay no request is parked and no session runs.
	g.recorded, g.state, g.generation, g.protocolType, g.protocol = false, empty, 0, "", nil
	g.subscribe()
}

// Loaded starts the clocks after the last replay. Members have a whole session to find the new coordinator.
func (c *Core) Loaded(now time.Time) {
	c.observe(now)
	c.groups.Scan(func(_ string, g *group) bool {
		for _, m := range g.members {
			c.touch(m)
		}
		if g.consumers != nil {
			c.loadedConsumers(g)
		}
		if g.streams != nil {
			c.loadedStreams(g)
		}
		if g.shares != nil {
			g.shares.members.Scan(func(id string, _ *sharer) bool {
				c.touchSharer(g, id)
				return true
			})
		}
		if len(g.members) > c.cfg.MaxSize {
			c.prepare(g)
		}
		return true
	})
	c.armSweep()
}
