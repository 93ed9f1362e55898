package group

import (
	"bytes"
	"slices"

	"github.com/kalda/kalda/internal/format/kerr"
)

func (c *Core) onSync(ref Ref, in *Sync) {
	code := checkGroupID(in.Group)
	g := c.group(in.Group)
	if code == kerr.None {
		code = checkSync(g, in)
	}
	if code != kerr.None {
		c.reply(ref, in.Reject(code))
		return
	}
	if g.consumer != nil {
		c.reply(ref, c.classicSyncConsumerGroup(g, in))
		return
	}
	m := g.member(in.Member)
	m.syncExpected = false
	if g.state == stateStable {
		c.renewSession(m)
		c.reply(ref, c.syncReply(g, m))
		return
	}
	// An earlier parked SyncGroup can only come from a connection that its client has abandoned.
	c.answerParkedSync(m, &Synced{Code: kerr.RebalanceInProgress})
	m.syncRef = ref
	if m.id == g.leader {
		c.applyLeaderAssignment(g, in.Assignments)
	}
}

func checkSync(g *group, in *Sync) kerr.Code {
	if g == nil {
		return kerr.UnknownMemberID
	}
	if g.consumer != nil {
		return kerr.None // classicSyncConsumerGroup makes its own checks.
	}
	if code := g.validateMember(in.Member, in.Instance); code != kerr.None {
		return code
	}
	if in.Generation != g.generation {
		return kerr.IllegalGeneration
	}
	typeDiffers := in.ProtocolType != nil && *in.ProtocolType != g.protocolType
	protocolDiffers := in.Protocol != nil && !equalOptional(in.Protocol, g.protocol)
	if typeDiffers || protocolDiffers {
		return kerr.InconsistentGroupProtocol
	}
	switch g.state {
	case stateEmpty, stateDead:
		return kerr.UnknownMemberID
	case statePreparing:
		return kerr.RebalanceInProgress
	case stateCompleting, stateStable:
	}
	return kerr.None
}

// applyLeaderAssignment stores the leader's assignments, makes the group Stable, and answers the parked
// SyncGroup requests. The driver sends those replies only after the group's record is committed. If the
// append fails, the SyncGroup requests fail too, and the group rebalances again.
func (c *Core) applyLeaderAssignment(g *group, assignments []Assignment) {
	for _, m := range g.members {
		m.assignment = []byte{}
	}
	for _, a := range assignments {
		if m := g.member(a.Member); m != nil {
			m.assignment = bytes.Clone(a.Data)
		}
	}
	c.writeClassicGroup(g)
	g.setState(stateStable, c.nowMillis())
	if c.cfg.OnClassicStable != nil {
		c.cfg.OnClassicStable()
	}
	for _, m := range g.members {
		if m.syncRef != 0 {
			c.renewSession(m)
			c.answerParkedSync(m, c.syncReply(g, m))
		}
	}
	generation := g.generation
	c.onRollback(func() {
		if c.group(g.id) == g && g.state == stateStable && g.generation == generation {
			c.resetAssignments(g, kerr.RebalanceInProgress)
			c.prepareRebalance(g, rebalanceCause{reason: causeNotStored})
		}
	})
}

func (c *Core) syncReply(g *group, m *classicMember) *Synced {
	protocolType := g.protocolType
	return &Synced{ProtocolType: &protocolType, Protocol: g.protocol, Assignment: m.assignment}
}

// onSyncTimer removes the members that joined the generation but sent no SyncGroup within the rebalance
// timeout. They would otherwise hold up the other members (KAFKA-12890).
func (c *Core) onSyncTimer(g *group) {
	if g.state != stateCompleting && g.state != stateStable {
		return
	}
	if unsynced := g.membersWhere(func(m *classicMember) bool { return m.syncExpected }); len(unsynced) > 0 {
		c.removeMembers(g, kerr.UnknownMemberID, reasonSyncTimeout, unsynced...)
		c.rebalanceAfterRemoval(g, causedByRemoval(unsynced[0].id, reasonSyncTimeout))
	}
}

func (c *Core) onHeartbeat(in *Heartbeat) kerr.Code {
	if code := checkGroupID(in.Group); code != kerr.None {
		return code
	}
	g := c.group(in.Group)
	if g == nil {
		return kerr.UnknownMemberID
	}
	if g.consumer != nil {
		return c.classicHeartbeatConsumerGroup(g, in)
	}
	if code := g.validateMember(in.Member, in.Instance); code != kerr.None {
		return code
	}
	if in.Generation != g.generation {
		return kerr.IllegalGeneration
	}
	c.renewSession(g.member(in.Member))
	if g.state == statePreparing {
		return kerr.RebalanceInProgress
	}
	return kerr.None
}

func (c *Core) onLeave(in *Leave) Output {
	if code := checkGroupID(in.Group); code != kerr.None {
		return &LeaveReply{Code: code}
	}
	g := c.group(in.Group)
	if g != nil && g.consumer != nil {
		return c.classicLeaveConsumerGroup(g, in)
	}
	out := &LeaveReply{Codes: make([]kerr.Code, len(in.Members))}
	for i, l := range in.Members {
		out.Codes[i] = c.removeLeavingMember(g, l)
	}
	if i := slices.Index(out.Codes, kerr.None); i >= 0 {
		cause := causedByRemoval(in.Members[i].Member, reasonLeaveRequest)
		cause.clientReason = in.Members[i].Reason
		c.rebalanceAfterRemoval(g, cause)
	}
	return out
}

// removeLeavingMember removes one member from a classic group. g may be nil.
func (c *Core) removeLeavingMember(g *group, l LeaveMember) kerr.Code {
	if g == nil {
		return kerr.UnknownMemberID
	}
	if l.Member == "" {
		if l.Instance == nil || g.staticMembers[*l.Instance] == nil {
			return kerr.UnknownMemberID
		}
		c.removeMembers(g, kerr.UnknownMemberID, reasonLeaveRequest, g.staticMembers[*l.Instance])
		return kerr.None
	}
	if c.removePendingMember(g, l.Member) {
		return kerr.None
	}
	if code := g.validateMember(l.Member, l.Instance); code != kerr.None {
		return code
	}
	c.removeMembers(g, kerr.UnknownMemberID, reasonLeaveRequest, g.member(l.Member))
	return kerr.None
}
