package main

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

type (
	classicMember  = kmsg.DescribeGroupsResponseGroupMember
	consumerMember = kmsg.ConsumerGroupDescribeResponseGroupMember
)

// group is what the episode knows about its group.
type group struct {
	id       string
	assignor string // the only one that members ask for, because the nodes may break a tied vote in any way
	classic  kmsg.DescribeGroupsResponseGroup
	consumer kmsg.ConsumerGroupDescribeResponseGroup
	parked   []*exchange

	generation int32
	protocol   *string
	leader     string // empty if the nodes had to choose one, and have not told their choice yet
	pending    []string
	seen       []string                                   // every member id so far
	protocols  map[string][]kmsg.JoinGroupRequestProtocol // of each member's last JoinGroup
	owned      map[string][]kmsg.ConsumerGroupHeartbeatRequestTopic
}

// member is the identity with which a request speaks.
type member struct {
	id       string
	instance *string
	epoch    int32 // or generation
	classic  bool
}

func (e *episode) startGroup() {
	e.group = &group{
		id:        fmt.Sprint(e.prefix, "g", e.steps),
		assignor:  pick(e, "range", "uniform"),
		protocols: map[string][]kmsg.JoinGroupRequestProtocol{},
		owned:     map[string][]kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	for node := range e.symbols {
		e.symbols[node].members = bijection[string]{}
	}
}

// dissolveGroup removes the members that each node has, and then the group.
func (e *episode) dissolveGroup() {
	for node, c := range e.nodes {
		leave := &kmsg.LeaveGroupRequest{Version: 5, Group: e.group.id}
		for _, m := range e.group.members() {
			e.group.remember(m.id)
		}
		for _, id := range e.group.seen {
			leave.Members = append(leave.Members, kmsg.LeaveGroupRequestMember{MemberID: e.symbols[node].members.id(id)})
		}
		c.ask(leave)
		c.ask(&kmsg.DeleteGroupsRequest{Groups: []string{e.group.id}})
	}
	for _, x := range e.group.parked {
		x.hangUp()
	}
}

func (g *group) subscribesTo(regex string) bool {
	return slices.ContainsFunc(g.consumer.Members,
		func(m consumerMember) bool { return text(m.SubscribedTopicRegex) == regex })
}

func (g *group) hasClassicMembers() bool { return len(g.classic.Members) > 0 }

// mayWait reports whether a JoinGroup or SyncGroup may have to wait for another member, or a pending one.
func (g *group) mayWait() bool {
	return g.hasClassicMembers() || g.classic.State == "PreparingRebalance"
}

func (g *group) state() string {
	switch {
	case g.consumer.State != "" && g.consumer.ErrorCode == 0:
		return "consumer " + g.consumer.State
	case g.classic.State != "" && g.classic.ErrorCode == 0:
		return "classic " + g.classic.State
	}
	return "none"
}

func (g *group) members() (members []member) {
	for _, m := range g.classic.Members {
		members = append(members, member{m.MemberID, m.InstanceID, g.generation, true})
	}
	for _, m := range g.consumer.Members {
		members = append(members, member{m.MemberID, m.InstanceID, m.MemberEpoch, m.MemberType == 0})
	}
	return members
}

func (g *group) member(id string) (member, bool) {
	members := g.members()
	if i := slices.IndexFunc(members, func(m member) bool { return m.id == id }); i >= 0 {
		return members[i], true
	}
	return member{}, false
}

// memberOf returns the member id in a JoinGroup or SyncGroup.
func memberOf(req kmsg.Request) string {
	switch r := req.(type) {
	case *kmsg.JoinGroupRequest:
		return r.MemberID
	case *kmsg.SyncGroupRequest:
		return r.MemberID
	}
	return ""
}

func (g *group) isParked(id string) bool {
	return slices.ContainsFunc(g.parked, func(x *exchange) bool { return memberOf(x.request) == id })
}

// allowsParking reports whether the group's state after the step lets a request wait.
func (s *step) allowsParking(x *exchange, g *group) bool {
	state := g.classic.State
	if described := stateAfter[*kmsg.DescribeGroupsResponse](s, apache); described != nil {
		state = described.Groups[0].State
	}
	if kmsg.Key(x.request.Key()) == kmsg.JoinGroup {
		return state == "PreparingRebalance"
	}
	return state == "CompletingRebalance"
}

// stateAfter returns a node's reply of the given type among the reads that followed the step, or nil.
func stateAfter[R kmsg.Response](s *step, node int) (reply R) {
	for _, x := range s.state {
		if r, ok := x.replies[node].(R); ok {
			return r
		}
	}
	return reply
}

// learnMembers notes new members, and follows the leadership of a classic group.
func (g *group) learnMembers(before *group) {
	members := g.members()
	for _, m := range members {
		g.remember(m.id)
		g.pending = slices.DeleteFunc(g.pending, func(id string) bool { return id == m.id })
	}
	if len(before.consumer.Members) > 0 && g.hasClassicMembers() {
		g.generation, g.leader = before.consumer.Epoch, ""
	}
	if _, ok := g.member(g.leader); !ok {
		old, _ := before.member(g.leader)
		g.leader = ""
		for _, m := range members {
			if len(members) == 1 || old.instance != nil && text(m.instance) == *old.instance {
				g.leader = m.id
			}
		}
	}
}

func (g *group) remember(id string) {
	if id != "" && !slices.Contains(g.seen, id) {
		g.seen = append(g.seen, id)
	}
}

func (g *group) learnReply(x *exchange) {
	switch r := x.replies[apache].(type) {
	case *kmsg.JoinGroupResponse:
		switch kerr.Code(r.ErrorCode) {
		case kerr.MemberIDRequired:
			g.remember(r.MemberID)
			g.pending = append(g.pending, r.MemberID)
		case kerr.None:
			g.generation, g.protocol = r.Generation, r.Protocol
			g.protocols[r.MemberID] = x.request.(*kmsg.JoinGroupRequest).Protocols
			if _, ok := g.member(r.LeaderID); ok {
				g.leader = r.LeaderID
			}
		case kerr.UnknownMemberID, kerr.GroupMaxSizeReached:
			g.pending = slices.DeleteFunc(g.pending, func(id string) bool { return id == memberOf(x.request) })
		}
	}
}
