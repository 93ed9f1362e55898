package group

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/format/re2"
)

// refusal is the error code and the message that a request fails with. A nil *refusal means success.
type refusal struct {
	code    kerr.Code
	message string
}

func refuse(code kerr.Code, format string, args ...any) *refusal {
	return &refusal{code, fmt.Sprintf(format, args...)}
}

func (c *Core) onConsumerHeartbeat(in *ConsumerHeartbeat) Output {
	c.observeImage(in.Image)
	out, refused := &ConsumerHeartbeatReply{}, c.checkConsumerHeartbeat(in)
	switch {
	case refused != nil:
	case in.Epoch < 0:
		out, refused = c.applyConsumerLeave(in)
	default:
		out, refused = c.applyConsumerHeartbeat(in)
	}
	if refused != nil {
		return &ConsumerHeartbeatReply{Code: refused.code, Message: refused.message}
	}
	return out
}

// observeImage makes img the core's image if the metadata has changed since the current image. Each new image
// causes regular expressions to be resolved and subscribed topics to be hashed again. An image that differs
// only by the NoOp records that an idle KRaft controller keeps writing is therefore ignored.
func (c *Core) observeImage(img *meta.Image) {
	if img != nil && (c.image == nil || img.ChangedAfter(c.image.Offset)) {
		c.image = img
	}
}

// checkConsumerHeartbeat makes the checks that do not depend on the group's state.
func (c *Core) checkConsumerHeartbeat(in *ConsumerHeartbeat) *refusal {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	switch {
	case strings.TrimSpace(in.Member) == "":
		return refuse(kerr.InvalidRequest, "MemberId can't be empty.")
	case strings.TrimSpace(in.Group) == "":
		return refuse(kerr.InvalidRequest, "GroupId can't be empty.")
	case blank(in.Instance):
		return refuse(kerr.InvalidRequest, "InstanceId can't be empty.")
	case blank(in.Rack):
		return refuse(kerr.InvalidRequest, "RackId can't be empty.")
	case in.Epoch < staticLeaveEpoch:
		return refuse(kerr.InvalidRequest, "MemberEpoch is invalid.")
	case in.Epoch == staticLeaveEpoch && in.Instance == nil:
		return refuse(kerr.InvalidRequest, "InstanceId can't be null.")
	case tooLongForRecord(in.Group, in.Member, nullable.ValueOr(in.Regex, "")):
		return refuse(kerr.InvalidRequest, "GroupId, MemberId or SubscribedTopicRegex is too long.")
	}
	if in.Epoch == 0 {
		switch {
		case in.RebalanceTimeout < 0:
			return refuse(kerr.InvalidRequest, "RebalanceTimeoutMs must be provided in first request.")
		case in.Owned == nil || len(in.Owned) > 0:
			return refuse(kerr.InvalidRequest, "TopicPartitions must be empty when (re-)joining.")
		case in.Topics == nil && in.Regex == nil:
			return refuse(kerr.InvalidRequest, "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")
		}
	}
	if a := in.Assignor; a != nil && !slices.Contains(c.cfg.Assignors, *a) {
		return refuse(kerr.UnsupportedAssignor, "ServerAssignor %s is not supported. Supported assignors: %s.",
			*a, strings.Join(c.cfg.Assignors, ", "))
	}
	return nil
}

// checkRegex refuses a regular expression that is invalid or too large. As in Apache Kafka, this is the last
// check of a heartbeat, and an expression that a member already uses is not checked again. inUse holds those
// expressions. checkRegex must be called before the heartbeat changes the group.
func (in *ConsumerHeartbeat) checkRegex(inUse nameCounts) *refusal {
	re := nullable.ValueOr(in.Regex, "")
	if re == "" || inUse[re] > 0 {
		return nil
	}
	if _, err := re2.CompileLimited(re); err != nil {
		// The message must fit into a string of the protocol.
		return refuse(kerr.InvalidRegularExpression,
			"SubscribedTopicRegex `%.2000s` is not a valid regular expression: %s.", re, err)
	}
	return nil
}

// applyConsumerHeartbeat handles a heartbeat that joins the group or renews a membership. The reply carries
// the assignment only if the member is joining, has different partitions now, or sent a full request: one
// with the rebalance timeout, the subscription and the owned partitions.
func (c *Core) applyConsumerHeartbeat(in *ConsumerHeartbeat) (*ConsumerHeartbeatReply, *refusal) {
	g, refused := c.findOrCreateConsumerGroup(in)
	if refused != nil {
		return nil, refused
	}
	old, m, refused := c.findOrCreateConsumerMember(g, in)
	if refused != nil {
		return nil, refused
	}
	isFullRequest := in.RebalanceTimeout >= 0 && in.Owned != nil && (in.Topics != nil || in.Regex != nil)
	updated := *m
	in.applyTo(&updated)
	r := reconciler{ownedReported: in.Owned != nil, owned: in.Owned, mayDescribe: in.MayDescribe}
	reconciled := c.updateAndReconcile(g, old, &updated, &r)
	out := &ConsumerHeartbeatReply{
		Member: updated.id, Epoch: reconciled.epoch, Interval: c.consumerHeartbeatInterval(g.id),
	}
	partitionsChanged := reconciled != &updated && !reconciled.assigned.hasSamePartitions(m.assigned)
	if in.Epoch == 0 || isFullRequest || partitionsChanged {
		out.Assignment = reconciled.assigned.partitions()
		if out.Assignment == nil {
			out.Assignment = partitionSet{}
		}
	}
	return out, nil
}

// findOrCreateConsumerGroup returns the request's group. A join creates it, or converts a classic group.
func (c *Core) findOrCreateConsumerGroup(in *ConsumerHeartbeat) (*group, *refusal) {
	g := c.group(in.Group)
	switch {
	case g != nil && g.consumer != nil:
		return g, nil
	case in.Epoch != 0 && g == nil:
		return nil, refuse(kerr.GroupIDNotFound, "Consumer group %s not found.", in.Group)
	case in.Epoch == 0 && (g == nil || g.isClassic()):
		return c.createConsumerGroup(g, in)
	}
	return nil, refuse(kerr.GroupIDNotFound, "Group %s is not a consumer group.", in.Group)
}

// createConsumerGroup creates a consumer group. If g is not nil, it is a classic group with the same id,
// which is replaced if it is empty and upgraded otherwise.
func (c *Core) createConsumerGroup(g *group, in *ConsumerHeartbeat) (*group, *refusal) {
	var members []*consumerMember
	var refused *refusal
	if g != nil && g.state != stateEmpty {
		members, refused = c.planUpgrade(g, in)
	}
	if refused == nil {
		refused = in.checkRegex(nil)
	}
	switch {
	case refused != nil:
		return nil, refused
	case g == nil:
		g = c.newGroup(in.Group)
		g.consumer = newConsumerGroup()
		c.onRollback(func() { c.dropGroup(g) })
		return g, nil
	case g.state == stateEmpty:
		return c.replaceWithConsumerGroup(g), nil
	}
	return c.upgrade(g, members), nil
}

// findOrCreateConsumerMember validates the request's member. The result old is the stored member, or nil for
// a new member. The result m is the state to which the heartbeat is applied: the stored member, or a blank
// one for a new member. If a static member returns after a restart, this function moves the state of its old
// member id to the request's member id.
func (c *Core) findOrCreateConsumerMember(
	g *group, in *ConsumerHeartbeat,
) (old, m *consumerMember, refused *refusal) {
	s := g.consumer
	if s.isFull(&c.cfg, in.Member, in.Instance) {
		return nil, nil, c.refuseGroupFull()
	}
	m = s.member(in.Member)
	if in.Instance != nil {
		m, refused = c.findStaticConsumer(g, in)
		if refused != nil {
			return nil, nil, refused
		}
	}
	if m == nil {
		if in.Epoch != 0 {
			return nil, nil, refuse(kerr.UnknownMemberID, "Member %s is not a member of group %s.", in.Member, g.id)
		}
		return nil, &consumerMember{id: in.Member, instance: in.Instance}, in.checkRegex(s.regexCounts)
	}
	// A static member that switches from the classic protocol starts again from epoch 0, even under its old
	// member id.
	isSameInstance := in.Instance != nil && equalOptional(m.instance, in.Instance)
	leavesClassicProtocol := in.Epoch == 0 && m.classic != nil
	replacesStatic := m.id != in.Member || (isSameInstance && leavesClassicProtocol)
	refused = cmp.Or(checkMemberEpoch(m, in), in.checkRegex(s.regexCounts))
	if refused == nil && replacesStatic {
		m = c.replaceStaticConsumer(g, m, in.Member)
	}
	return m, m, refused
}

// isFull reports whether group.consumer.max.size keeps a member from joining. The limit never applies to a
// member whose member id or instance id is already in the group.
func (s *consumerGroup) isFull(cfg *Config, id string, instance *string) bool {
	known := s.member(id) != nil || instance != nil && s.staticMember(*instance) != nil
	return !known && s.members.Len() >= cfg.ConsumerMaxSize
}

func (c *Core) refuseGroupFull() *refusal {
	return refuse(kerr.GroupMaxSizeReached, "The consumer group has reached its maximum capacity of %d members.",
		c.cfg.ConsumerMaxSize)
}

// checkMemberEpoch fences a member if the epoch in its request differs from the stored member epoch. The
// member's previous epoch is accepted if the member owns only partitions that are still assigned to it,
// because the member then merely missed the reply with the new epoch.
func checkMemberEpoch(m *consumerMember, in *ConsumerHeartbeat) *refusal {
	relation := ""
	switch {
	case in.Epoch == 0 || in.Epoch == m.epoch:
		return nil
	case in.Epoch > m.epoch:
		relation = "greater"
	default:
		ownsOnlyAssigned := in.Owned != nil && in.Epoch == m.previousEpoch
		for _, p := range in.Owned {
			_, has := m.assigned.find(p)
			ownsOnlyAssigned = ownsOnlyAssigned && has
		}
		if ownsOnlyAssigned {
			return nil
		}
		relation = "smaller"
	}
	return refuse(kerr.FencedMemberEpoch, "The consumer group member has a %s member epoch (%d) than the one known by the group coordinator (%d). "+
		"The member must abandon all its partitions and rejoin.",
		relation, in.Epoch, m.epoch)
}

// findStaticConsumer returns the member that has the request's instance id or, if a joining request brings a
// new instance id, the member with the request's member id, which may be nil. The result has a different
// member id than the request only if the request is a join that may replace that member (KIP-848).
func (c *Core) findStaticConsumer(g *group, in *ConsumerHeartbeat) (*consumerMember, *refusal) {
	m := g.consumer.staticMember(*in.Instance)
	switch {
	case m == nil && in.Epoch != 0:
		return nil, refuse(kerr.UnknownMemberID, "Instance id %s is unknown.", *in.Instance)
	case m == nil:
		return g.consumer.member(in.Member), nil
	case m.id == in.Member:
	case in.Epoch != 0:
		return nil, refuse(kerr.FencedInstanceID, "Static member %s with instance id %s was fenced by member %s.",
			in.Member, *in.Instance, m.id)
	// A classic member has no way to leave temporarily (with epoch -2), so it can always be replaced.
	case m.epoch != staticLeaveEpoch && m.classic == nil:
		return nil, refuse(kerr.UnreleasedInstanceID, "Static member %s with instance id %s cannot join the group because the instance id is owned by %s member.", in.Member, *in.Instance, m.id)
	}
	return m, nil
}

// replaceStaticConsumer moves a static member's assignment and target to a new member id, in epoch 0.
func (c *Core) replaceStaticConsumer(g *group, old *consumerMember, id string) *consumerMember {
	target := g.consumer.target[old.id]
	c.deleteConsumerMember(g, old.id)
	replacement := *old
	replacement.id, replacement.epoch, replacement.previousEpoch = id, 0, 0
	replacement.state, replacement.revoking = memberStable, nil
	c.putConsumerMember(g, &replacement)
	c.writeMemberMetadata(g, &replacement)
	c.setConsumerTarget(g, id, target)
	c.writeCurrentAssignment(g, &replacement)
	return &replacement
}

// applyTo copies the fields that the request sets into m.
func (in *ConsumerHeartbeat) applyTo(m *consumerMember) {
	m.clientID, m.clientHost, m.classic = in.ClientID, in.ClientHost, nil
	if in.Instance != nil {
		m.instance = in.Instance
	}
	if in.Rack != nil {
		m.rack = in.Rack
	}
	if in.RebalanceTimeout >= 0 {
		m.rebalanceTimeout = in.RebalanceTimeout
	}
	if in.Epoch == 0 {
		// A join states the whole subscription. Java's client omits the expression if it has none, and a restarted
		// static member must not inherit that of its predecessor.
		m.topics, m.regex = nil, ""
	}
	if in.Topics != nil {
		m.topics = slices.Compact(slices.Sorted(slices.Values(in.Topics)))
	}
	if in.Regex != nil {
		m.regex = strings.Clone(*in.Regex)
	}
	if in.Assignor != nil {
		m.assignor = strings.Clone(*in.Assignor)
	}
}

// hasSameMetadata reports whether two members would have the same member metadata record.
func (m *consumerMember) hasSameMetadata(other *consumerMember) bool {
	return equalOptional(m.instance, other.instance) && equalOptional(m.rack, other.rack) &&
		m.clientID == other.clientID && m.clientHost == other.clientHost && slices.Equal(m.topics, other.topics) &&
		m.regex == other.regex && m.rebalanceTimeout == other.rebalanceTimeout &&
		m.assignor == other.assignor && m.classic.equal(other.classic)
}

func equalOptional(a, b *string) bool {
	if a == nil || b == nil {
		return a == b
	}
	return *a == *b
}

func (m *classicMetadata) equal(other *classicMetadata) bool {
	if m == nil || other == nil {
		return m == other
	}
	return m.sessionTimeout == other.sessionTimeout &&
		slices.EqualFunc(m.protocols, other.protocols, func(a, b Protocol) bool {
			return a.Name == b.Name && string(a.Metadata) == string(b.Metadata)
		})
}

// applyConsumerLeave removes a member. With epoch -2 it keeps a static member's assignment instead.
func (c *Core) applyConsumerLeave(in *ConsumerHeartbeat) (*ConsumerHeartbeatReply, *refusal) {
	g := c.group(in.Group)
	if g == nil {
		return nil, refuse(kerr.GroupIDNotFound, "Group %s not found.", in.Group)
	}
	if g.consumer == nil {
		return nil, refuse(kerr.GroupIDNotFound, "Group %s is not a consumer group.", in.Group)
	}
	m, refused := g.consumer.member(in.Member), (*refusal)(nil)
	if in.Instance != nil {
		m, refused = c.findStaticConsumer(g, in)
		if refused != nil {
			return nil, refused
		}
	}
	if m == nil {
		return nil, refuse(kerr.UnknownMemberID, "Member %s is not a member of group %s.", in.Member, g.id)
	}
	if in.Epoch == staticLeaveEpoch {
		c.leaveTemporarily(g, m)
	} else {
		c.removeConsumerMembers(g, reasonLeft, m.id)
	}
	return &ConsumerHeartbeatReply{Member: in.Member, Epoch: in.Epoch}, nil
}

// leaveTemporarily keeps a static member's partitions, until its session expires, for the next member that
// joins with the same instance id.
func (c *Core) leaveTemporarily(g *group, m *consumerMember) {
	updated := *m
	updated.epoch, updated.state, updated.revoking = staticLeaveEpoch, memberStable, nil
	updated.assigned = slices.Clone(m.assigned)
	for i := range updated.assigned {
		updated.assigned[i].epoch = 0 // The next member with this instance id may commit with any epoch.
	}
	c.putConsumerMember(g, &updated)
	c.writeCurrentAssignment(g, &updated)
	c.timers.cancel(c.timersOf(g, m.id).rebalance)
	c.timers.cancel(c.timersOf(g, m.id).sync)
}

// metadataHash hashes what an assignment depends on: the ids and partition counts of the given topics. It
// skips topics that do not exist, and returns 0 if none exists.
func metadataHash(img *meta.Image, topics []string) int64 {
	h := fnv.New64a()
	found := false
	for _, name := range topics {
		if t := topicByName(img, name); t != nil {
			found = true
			fmt.Fprintf(h, "%x %d\n", t.ID, len(t.Partitions))
		}
	}
	if !found {
		return 0
	}
	return int64(h.Sum64())
}

func (c *Core) consumerSessionTimeout(id string) time.Duration {
	return c.durationSetting(id, "consumer.session.timeout.ms", &c.cfg.ConsumerSessionTimeout)
}

func (c *Core) consumerHeartbeatInterval(id string) time.Duration {
	return c.durationSetting(id, "consumer.heartbeat.interval.ms", &c.cfg.ConsumerHeartbeatInterval)
}
