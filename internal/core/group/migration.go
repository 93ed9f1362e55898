package group

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// A group changes its protocol while it has members (KIP-848): upwards when the first member of the consumer
// protocol joins, and downwards when the last one is gone. Its offsets stay.

// planUpgrade converts the members of a classic group that a member of the consumer protocol wants to join.
// It changes nothing.
func (c *Core) planUpgrade(g *group, in *ConsumerHeartbeat) ([]*consumer, *refusal) {
	switch {
	case !c.cfg.Upgrade:
		return nil, refuseUpgrade(g, "online upgrade is disabled.")
	case g.protocolType != consumerType:
		return nil, refuseUpgrade(g, "the group does not use the consumer embedded protocol.")
	case len(g.members) > c.cfg.ConsumerMaxSize:
		return nil, refuseUpgrade(g, "the group size exceeds the consumer group maximum size.")
	}
	ms := make([]*consumer, len(g.members))
	for i, m := range g.members {
		var no *refusal
		if ms[i], no = c.upgraded(g, m); no != nil {
			return nil, no
		}
	}
	replaces := g.member(in.Member) != nil || in.Instance != nil && g.static[*in.Instance] != nil
	if !replaces && len(ms) == c.cfg.ConsumerMaxSize {
		return nil, c.refuseFull()
	}
	return ms, nil
}

func refuseUpgrade(g *group, reason string) *refusal {
	return refuse(kerr.GroupIDNotFound, "Cannot upgrade classic group %s to consumer group because %s",
		g.id, reason)
}

// upgrade replaces a classic group by one of the consumer protocol with the members that planUpgrade made.
// The classic assignment becomes the target. If a rebalance was under way or due, the metadata hash stays 0,
// so that a new epoch begins even for a static member that only changes its protocol.
func (c *Core) upgrade(g *group, ms []*consumer) *group {
	rebalancing := g.state != stable
	n := c.replaceClassic(g)
	s := n.consumers
	epoch := max(g.generation, 1)
	for _, m := range ms {
		m.epoch, m.previous = epoch, epoch
		for i := range m.assigned {
			m.assigned[i].epoch = epoch
		}
		c.putConsumer(n, m)
		c.writeMember(n, m)
		c.touchConsumer(n, m)
	}
	var hash int64
	if !rebalancing && allAssigned(c.image, s.subscribed(), ms) {
		hash = metadataHash(c.image, s.subscribed())
	}
	c.setEpochs(s, epoch, epoch, hash, 0)
	c.writeConsumerGroup(n)
	for _, m := range s.all() {
		c.setTarget(n, m.id, m.assigned.parts())
	}
	c.writeTarget(n)
	for _, m := range s.all() {
		c.writeCurrent(n, m)
	}
	return n
}

// allAssigned reports whether each partition of the topics is assigned to a member that subscribes to it.
func allAssigned(img *meta.Image, topics []string, members []*consumer) bool {
	assigned := map[part]bool{}
	for _, m := range members {
		for _, p := range m.assigned {
			name, _ := topicName(img, p.topic)
			if _, subscribed := slices.BinarySearch(m.topics, name); subscribed {
				assigned[p.part] = true
			}
		}
	}
	for _, name := range topics {
		t := topicOf(img, name)
		for i := 0; t != nil && i < len(t.Partitions); i++ {
			if !assigned[part{UUID(t.ID), int32(i)}] {
				return false
			}
		}
	}
	return true
}

// upgraded is a classic member as one of a consumer group. An assignment with user data comes from an
// assignor in the client, such as that of Kafka Streams, which the coordinator's cannot replace.
func (c *Core) upgraded(g *group, m *member) (*consumer, *refusal) {
	var metadata []byte
	if g.protocol != nil {
		metadata = m.metadata(*g.protocol)
	}
	if metadata == nil && len(m.protocols) > 0 { // It joined after the protocol was selected.
		metadata = m.protocols[0].Metadata
	}
	sub, subscriptionOK := parseSubscription(metadata)
	assigned, userData, assignmentOK := parseAssignment(m.assignment)
	switch {
	case assignmentOK && len(userData) > 0:
		return nil, refuseUpgrade(g, "an unsupported custom assignor is in use. "+
			"Please refer to the documentation or switch to a default assignor before re-attempting the upgrade.")
	case !assignmentOK || !subscriptionOK:
		return nil, refuseUpgrade(g, "the embedded consumer protocol is malformed.")
	}
	n := &consumer{
		id: m.id, instance: m.instance, rack: sub.rack, clientID: m.clientID, clientHost: m.clientHost,
		topics: sub.topics, rebalanceTimeout: m.rebalanceTimeout,
		classic: &classicConsumer{m.sessionTimeout, m.protocols},
	}
	for _, p := range byID(c.image, assigned) {
		n.assigned = append(n.assigned, held{part: p})
	}
	return n, nil
}

// replaceClassic puts a group of the consumer protocol with the same offsets in g's place. Whoever waits in g
// has to come again.
func (c *Core) replaceClassic(g *group) *group {
	n := c.succeed(g)
	n.consumers = newConsumers()
	if g.recorded {
		c.writeGroupValue(g.id, nil)
	}
	return n
}

// succeed makes a group with g's name and offsets, with a way back.
func (c *Core) succeed(g *group) *group {
	c.parked(g, kerr.RebalanceInProgress)
	c.stopGroup(g)
	n := c.newGroup(g.id)
	n.offsets, n.unstable = g.offsets, g.unstable
	if n.unstable == nil {
		n.unstable = map[TopicPartition]pendingCommits{}
		g.unstable = n.unstable
	}
	c.onUndo(func() {
		c.parked(n, kerr.CoordinatorNotAvailable)
		c.dropGroup(n)
		c.groups.Set(g.id, g)
		c.resume(g)
	})
	return n
}

// resume starts the clocks of a group that is back.
func (c *Core) resume(g *group) {
	for _, m := range g.members {
		c.touch(m)
	}
	switch {
	case g.consumers != nil:
		c.loadedConsumers(g)
	case g.state == preparing && g.initial:
		c.timers.set(g.joinTimer, c.now.Add(c.cfg.InitialRebalanceDelay))
	case g.state == preparing:
		c.timers.set(g.joinTimer, c.now.Add(g.rebalanceTimeout()))
	case g.state == completing:
		c.timers.set(g.syncTimer, c.now.Add(g.rebalanceTimeout()))
	}
}

// mayDowngrade reports whether the group becomes a classic one when the members in leaving are gone.
// otherBytes is what else the step writes into the same batch.
func (c *Core) mayDowngrade(g *group, leaving []string, otherBytes int) bool {
	s := g.consumers
	modern := s.modern
	for _, id := range leaving {
		if s.member(id).classic == nil {
			modern--
		}
	}
	left := s.members.Len() - len(leaving)
	return c.cfg.Downgrade && modern == 0 && left > 0 && left <= c.cfg.MaxSize &&
		(c.cfg.MaxBatchBytes == nil || otherBytes+c.downgradeBytes(g) <= c.cfg.MaxBatchBytes())
}

// These bound the bytes that a classic group's record adds to a member, and an assignment to a partition.
const memberOverhead, partitionOverhead = 32, 32

// joinBytes bounds the records of a join: those that the step has written, and m's assignment, which follows.
func (c *Core) joinBytes(g *group, m *consumer) int {
	partitions := len(g.consumers.target[m.id]) + len(m.assigned) + len(m.revoking)
	assignment := memberOverhead + len(g.id) + len(m.id) + partitionOverhead*partitions
	return batch.MaxRecordsSize(c.effects.Append) + batch.MaxRecordOverhead + assignment
}

// downgradeBytes bounds the size of a downgrade's records, which must be in one batch. If the log refused
// them, the member whose departure causes the downgrade could never be removed.
func (c *Core) downgradeBytes(g *group) int {
	s := g.consumers
	perRecord := batch.MaxRecordOverhead + len(g.id)
	size := batch.HeaderSize + 8*perRecord // the group's own records
	longest := 0                           // The record repeats one member's id and one protocol's name.
	for re := range s.regexes {
		size += perRecord + len(re)
	}
	for _, m := range s.all() {
		size += 3 * (perRecord + len(m.id))
		if m.classic == nil {
			continue
		}
		x, metadata := downgraded(c.image, m, s.target[m.id]), 0
		for _, p := range x.protocols {
			metadata, longest = max(metadata, len(p.Metadata)), max(longest, len(p.Name), len(x.id))
		}
		size += memberOverhead + len(x.id) + len(x.clientID) + len(x.clientHost) + metadata + len(x.assignment)
		if x.instance != nil {
			size += len(*x.instance)
		}
	}
	return size + 2*longest
}

// downgradeForStatic makes the group a classic one because its last member of the consumer protocol came back
// with the classic protocol. It returns that member. The group rebalances unless every member has its target.
func (c *Core) downgradeForStatic(g *group, generation int32, old, n *consumer, r *reconciling) *consumer {
	s := g.consumers
	if s.epoch == s.assignmentEpoch {
		n = c.reconcile(g, old, n, r)
	}
	if classic := c.downgrade(g, generation, nil); s.state() != "Stable" {
		c.prepare(classic)
	}
	return n
}

// downgrade replaces a consumer group by a stable classic one, without the members in leaving.
func (c *Core) downgrade(g *group, generation int32, leaving map[string]bool) *group {
	s := g.consumers
	c.buryConsumers(g)
	n := c.succeed(g)
	n.generation, n.protocolType = generation, consumerType
	for _, m := range s.all() {
		if !leaving[m.id] {
			x := downgraded(c.image, m, s.target[m.id])
			x.session = newTimer(func() { c.onSession(n, x) })
			n.add(x, consumerType)
			c.touch(x)
		}
	}
	n.protocol = new(n.selectProtocol())
	n.become(stable, c.millis())
	n.subscribe()
	c.writeGroup(n)
	return n
}

func downgraded(img *meta.Image, m *consumer, target parts) *member {
	sub, _ := parseSubscription(m.classic.protocols[0].Metadata)
	return &member{
		id: m.id, instance: m.instance, clientID: m.clientID, clientHost: m.clientHost,
		sessionTimeout: m.classic.session, rebalanceTimeout: max(m.rebalanceTimeout, time.Millisecond),
		protocols:  m.classic.protocols,
		assignment: encodeAssignment(sub.version, byName(img, target)),
	}
}
