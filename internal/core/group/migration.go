package group

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
)

// This file implements the online migration of KIP-848. A classic group is upgraded to a consumer group when
// the first member with the consumer protocol joins, and is downgraded when the last such member is gone. In
// both cases the group keeps its members and its offsets.

// planUpgrade checks that a classic group can be upgraded, and returns its members converted for a consumer
// group. It changes nothing.
func (c *Core) planUpgrade(g *group, in *ConsumerHeartbeat) ([]*consumerMember, *refusal) {
	switch {
	case !c.cfg.AllowUpgrade:
		return nil, refuseUpgrade(g, "online upgrade is disabled.")
	case g.protocolType != consumerType:
		return nil, refuseUpgrade(g, "the group does not use the consumer embedded protocol.")
	case len(g.members) > c.cfg.ConsumerMaxSize:
		return nil, refuseUpgrade(g, "the group size exceeds the consumer group maximum size.")
	}
	members := make([]*consumerMember, len(g.members))
	for i, m := range g.members {
		var refused *refusal
		members[i], refused = c.toConsumerMember(g, m)
		if refused != nil {
			return nil, refused
		}
	}
	replacesMember := g.member(in.Member) != nil || in.Instance != nil && g.staticMembers[*in.Instance] != nil
	if !replacesMember && len(members) == c.cfg.ConsumerMaxSize {
		return nil, c.refuseGroupFull()
	}
	return members, nil
}

func refuseUpgrade(g *group, reason string) *refusal {
	return refuse(kerr.GroupIDNotFound, "Cannot upgrade classic group %s to consumer group because %s",
		g.id, reason)
}

// upgrade replaces a classic group by a consumer group with the members that planUpgrade returned. The
// classic assignment becomes the target. If a rebalance was in progress or a partition is unassigned, the
// group needs a new assignment, and upgrade leaves the metadata hash at 0 to cause one. That value differs
// from the hash of the subscribed topics, so the heartbeat that caused the upgrade bumps the group epoch,
// even if it comes from a static member that only changes its protocol.
func (c *Core) upgrade(g *group, members []*consumerMember) *group {
	rebalancing := g.state != stateStable
	upgraded := c.replaceWithConsumerGroup(g)
	s := upgraded.consumer
	epoch := max(g.generation, 1)
	for _, m := range members {
		m.epoch, m.previousEpoch = epoch, epoch
		for i := range m.assigned {
			m.assigned[i].epoch = epoch
		}
		c.putConsumerMember(upgraded, m)
		c.writeMemberMetadata(upgraded, m)
		c.renewConsumerSession(upgraded, m)
	}
	var hash int64
	if !rebalancing && allAssigned(c.image, s.subscribedTopics(), members) {
		hash = metadataHash(c.image, s.subscribedTopics())
	}
	c.setConsumerEpochs(s, epoch, epoch, hash, 0)
	c.writeConsumerEpoch(upgraded)
	for _, m := range s.allMembers() {
		c.setConsumerTarget(upgraded, m.id, m.assigned.partitions())
	}
	c.writeAssignmentEpoch(upgraded)
	for _, m := range s.allMembers() {
		c.writeCurrentAssignment(upgraded, m)
	}
	return upgraded
}

// allAssigned reports whether each partition of the topics is assigned to a member that subscribes to its
// topic.
func allAssigned(img *meta.Image, topics []string, members []*consumerMember) bool {
	assigned := map[Partition]bool{}
	for _, m := range members {
		for _, p := range m.assigned {
			name, _ := topicName(img, p.topic)
			if _, subscribed := slices.BinarySearch(m.topics, name); subscribed {
				assigned[p.Partition] = true
			}
		}
	}
	for _, name := range topics {
		t := topicByName(img, name)
		for i := 0; t != nil && i < len(t.Partitions); i++ {
			if !assigned[Partition{UUID(t.ID), int32(i)}] {
				return false
			}
		}
	}
	return true
}

// toConsumerMember converts a member of a classic group. It refuses an assignment with user data. Such data
// comes from a client-side assignor, for example that of Kafka Streams, which a server-side assignor cannot
// replace.
func (c *Core) toConsumerMember(g *group, m *classicMember) (*consumerMember, *refusal) {
	var metadata []byte
	if g.protocol != nil {
		metadata = m.metadata(*g.protocol)
	}
	if metadata == nil && len(m.protocols) > 0 { // The member joined after the protocol was selected.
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
	converted := &consumerMember{
		id: m.id, instance: m.instance, rack: sub.rack, clientID: m.clientID, clientHost: m.clientHost,
		topics: sub.topics, rebalanceTimeout: m.rebalanceTimeout,
		classic: &classicMetadata{m.sessionTimeout, m.protocols},
	}
	for _, p := range toTopicIDs(c.image, assigned) {
		converted.assigned = append(converted.assigned, assignedPartition{Partition: p})
	}
	return converted, nil
}

// replaceWithConsumerGroup replaces the classic group g by an empty consumer group with the same offsets, and
// deletes the classic record.
func (c *Core) replaceWithConsumerGroup(g *group) *group {
	replacement := c.replaceGroupKeepingOffsets(g)
	replacement.consumer = newConsumerGroup()
	if g.hasClassicRecord {
		c.writeClassicRecord(g.id, nil)
	}
	return replacement
}

// replaceGroupKeepingOffsets replaces g by an empty classic group with the same id and offsets, and registers
// the undo. Requests that are parked in g fail with REBALANCE_IN_PROGRESS. The caller writes the records.
func (c *Core) replaceGroupKeepingOffsets(g *group) *group {
	c.failParkedRequests(g, kerr.RebalanceInProgress)
	c.stopGroupTimers(g)
	c.cancelGroupJobs(g)
	replacement := c.newGroup(g.id)
	replacement.offsets, replacement.pendingOffsets = g.offsets, g.pendingOffsets
	if replacement.pendingOffsets == nil {
		replacement.pendingOffsets = map[ident.TopicPartition]pendingCommits{}
		g.pendingOffsets = replacement.pendingOffsets
	}
	c.onRollback(func() {
		c.failParkedRequests(replacement, kerr.CoordinatorNotAvailable)
		c.dropGroup(replacement)
		c.groups.Set(g.id, g)
		c.resumeGroup(g)
	})
	return replacement
}

// resumeGroup restarts the timers of a group that a rollback has restored.
func (c *Core) resumeGroup(g *group) {
	for _, m := range g.members {
		c.renewSession(m)
	}
	switch {
	case g.consumer != nil:
		c.resumeConsumerGroup(g)
	case g.state == statePreparing && g.inInitialDelay:
		c.timers.set(g.joinTimer, c.now.Add(c.cfg.InitialRebalanceDelay))
	case g.state == statePreparing:
		c.timers.set(g.joinTimer, c.now.Add(g.rebalanceTimeout()))
	case g.state == stateCompleting:
		c.timers.set(g.syncTimer, c.now.Add(g.rebalanceTimeout()))
	}
}

// mayDowngrade reports whether the group can become a classic one when the members in leaving are gone.
// otherBytes is the size of the other records that the current Step writes into the same batch.
func (c *Core) mayDowngrade(g *group, leaving []string, otherBytes int) bool {
	s := g.consumer
	nonClassic := s.nonClassicMembers
	for _, id := range leaving {
		if s.member(id).classic == nil {
			nonClassic--
		}
	}
	remaining := s.members.Len() - len(leaving)
	suitsClassicGroup := nonClassic == 0 && remaining > 0 && remaining <= c.cfg.ClassicMaxSize
	if !c.cfg.AllowDowngrade || !suitsClassicGroup {
		return false
	}
	return c.cfg.MaxBatchBytes == nil || otherBytes+c.maxDowngradeBytes(g) <= c.cfg.MaxBatchBytes()
}

// memberOverhead is an upper bound for the bytes that a member takes in a record besides its strings,
// metadata and assignment. partitionOverhead is an upper bound for the bytes per partition in the record of a
// member's current assignment.
const memberOverhead, partitionOverhead = 32, 32

// maxJoinBytes returns an upper bound for the size of the records of m's JoinGroup: the records that the
// current Step has written so far, and the record of m's current assignment, which is written next.
func (c *Core) maxJoinBytes(g *group, m *consumerMember) int {
	partitions := len(g.consumer.target[m.id]) + len(m.assigned) + len(m.revoking)
	assignment := memberOverhead + len(g.id) + len(m.id) + partitionOverhead*partitions
	return batch.MaxRecordsSize(c.effects.Append) + batch.MaxRecordOverhead + assignment
}

// maxDowngradeBytes returns an upper bound for the size of a downgrade's records, which must be in one batch.
// A downgrade that is too large must not be attempted: the log would refuse it every time, and the member
// whose departure causes it could never be removed.
func (c *Core) maxDowngradeBytes(g *group) int {
	s := g.consumer
	perRecord := batch.MaxRecordOverhead + len(g.id)
	size := batch.HeaderSize + 8*perRecord // the records that belong to no single member
	longestString := 0                     // bounds the leader's id and the protocol name
	for re := range s.regexes {
		size += perRecord + len(re)
	}
	for _, m := range s.allMembers() {
		// Each member has three tombstones: for its metadata, its target and its current assignment.
		size += 3 * (perRecord + len(m.id))
		if m.classic == nil {
			continue
		}
		converted, metadata := toClassicMember(c.image, m, s.target[m.id]), 0
		for _, p := range converted.protocols {
			metadata, longestString = max(metadata, len(p.Metadata)),
				max(longestString, len(p.Name), len(converted.id))
		}
		size += memberOverhead + len(converted.id) + len(converted.clientID) + len(converted.clientHost) +
			metadata + len(converted.assignment)
		if converted.instance != nil {
			size += len(*converted.instance)
		}
	}
	return size + 2*longestString
}

// downgradeForStaticMember downgrades the group because its last member with the consumer protocol, a static
// member, has rejoined with the classic protocol. The result is the new state of that member. The group
// rebalances unless every member has reached its target.
func (c *Core) downgradeForStaticMember(
	g *group, generation int32, old, m *consumerMember, r *reconciler,
) *consumerMember {
	s := g.consumer
	if s.epoch == s.assignmentEpoch {
		m = c.reconcile(g, old, m, r)
	}
	if classic := c.downgrade(g, generation, nil); s.state() != "Stable" {
		c.prepareRebalance(classic, rebalanceCause{reason: causeDowngrade, member: m.id})
	}
	return m
}

// downgrade replaces a consumer group by a stable classic one, without the members in leaving.
func (c *Core) downgrade(g *group, generation int32, leaving map[string]bool) *group {
	s := g.consumer
	c.appendConsumerGroupTombstones(g)
	classic := c.replaceGroupKeepingOffsets(g)
	classic.generation, classic.protocolType = generation, consumerType
	for _, m := range s.allMembers() {
		if !leaving[m.id] {
			converted := toClassicMember(c.image, m, s.target[m.id])
			converted.sessionTimer = newTimer(func() { c.onSessionTimeout(classic, converted) })
			classic.addMember(converted, consumerType)
			c.renewSession(converted)
		}
	}
	classic.protocol = new(classic.selectProtocol())
	classic.setState(stateStable, c.nowMillis())
	classic.computeSubscribedTopics()
	c.writeClassicGroup(classic)
	return classic
}

func toClassicMember(img *meta.Image, m *consumerMember, target partitionSet) *classicMember {
	sub, _ := parseSubscription(m.classic.protocols[0].Metadata)
	return &classicMember{
		id: m.id, instance: m.instance, clientID: m.clientID, clientHost: m.clientHost,
		sessionTimeout: m.classic.sessionTimeout, rebalanceTimeout: max(m.rebalanceTimeout, time.Millisecond),
		protocols:  m.classic.protocols,
		assignment: encodeAssignment(sub.version, toTopicNames(img, target)),
	}
}
