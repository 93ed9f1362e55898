package group

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/format/record"
)

// classicState is the state of a classic group. The package comment lists the transitions.
type classicState int8

const (
	stateEmpty classicState = iota
	statePreparing
	stateCompleting
	stateStable
	stateDead
)

func (s classicState) String() string {
	return [...]string{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead"}[s]
}

// group holds the offsets of a group of any type, and the state of the classic protocol. At most one of
// streams, consumer and share is set, and the classic fields are then unused. A simple group, which only
// stores offsets, is a classic group that has no protocol type and is always Empty.
type group struct {
	id             string
	state          classicState
	inInitialDelay bool  // the rebalance began in the state Empty, and waits for more members to join
	stateSince     int64 // when the group entered its state or its group epoch, in Unix ms; -1 if unknown
	generation     int32
	protocolType   string
	protocol       *string // selected for this generation; nil if it has no members
	leader         string
	members        []*classicMember // in the order in which they joined
	membersByID    map[string]*classicMember
	staticMembers  map[string]*classicMember // by instance id
	// pendingMembers holds the ids that were returned with MEMBER_ID_REQUIRED, until their clients join with
	// them or their timers fire.
	pendingMembers    map[string]*timer
	protocolCounts    nameCounts    // how many members support each protocol
	parkedJoinCount   int           // how many members have a parked JoinGroup
	newMemberAdded    bool          // a member joined during the initial delay, so the delay is extended
	initialDelayLeft  time.Duration // how much further the initial delay may be extended
	subscribedTopics  map[string]struct{}
	subscriptionKnown bool   // subscribedTopics is valid
	joinTimer         *timer // ends PreparingRebalance
	syncTimer         *timer // removes the members that send no SyncGroup
	hasClassicRecord  bool   // the log has a classic group record for this group

	offsets        map[ident.TopicPartition]*committedOffset
	pendingOffsets map[ident.TopicPartition]pendingCommits // of open transactions

	streams  *streamsGroup
	consumer *consumerGroup
	share    *shareGroup

	// assignmentJob computes the target assignment of one of those three. It is nil unless that job waits, runs,
	// or has a result that no heartbeat has taken yet.
	assignmentJob *Job
}

// classicMember is a member of a classic group.
type classicMember struct {
	id                   string
	instance             *string
	clientID, clientHost string
	sessionTimeout       time.Duration
	rebalanceTimeout     time.Duration
	protocols            []Protocol
	assignment           []byte
	joinRef, syncRef     Ref  // the parked JoinGroup or SyncGroup request; 0 if there is none
	isNew                bool // has never completed a join; see newMemberJoinTimeout
	syncExpected         bool // is in this generation and has not sent SyncGroup yet
	removed              bool
	sessionTimer         *timer
}

func (g *group) member(id string) *classicMember { return g.membersByID[id] }

func (g *group) setState(s classicState, ms int64) { g.state, g.stateSince = s, ms }

func (g *group) addMember(m *classicMember, protocolType string) {
	if len(g.members) == 0 {
		g.protocolType = protocolType
	}
	if g.membersByID == nil {
		g.membersByID, g.staticMembers = map[string]*classicMember{}, map[string]*classicMember{}
		g.protocolCounts = nameCounts{}
	}
	g.leader = cmp.Or(g.leader, m.id)
	g.members = append(g.members, m)
	g.membersByID[m.id] = m
	if m.instance != nil {
		g.staticMembers[*m.instance] = m
	}
	g.protocolCounts.addProtocols(1, m.protocols)
	if m.joinRef != 0 {
		g.parkedJoinCount++
	}
}

// removeMembers removes members in one pass over the group, and replaces the leader if necessary. None of the
// removed members may have a parked JoinGroup.
func (g *group) removeMembers(gone []*classicMember) {
	for _, m := range gone {
		delete(g.membersByID, m.id)
		if m.instance != nil && g.staticMembers[*m.instance] == m {
			delete(g.staticMembers, *m.instance)
		}
		g.protocolCounts.addProtocols(-1, m.protocols)
		m.removed = true
	}
	g.members = slices.DeleteFunc(g.members, func(m *classicMember) bool { return m.removed })
	if g.member(g.leader) == nil {
		g.leader = ""
		if len(g.members) > 0 {
			g.leader = g.members[0].id
		}
	}
}

// membersWhere returns the members that match, in the order in which they joined.
func (g *group) membersWhere(match func(*classicMember) bool) (found []*classicMember) {
	for _, m := range g.members {
		if match(m) {
			found = append(found, m)
		}
	}
	return found
}

// setProtocols replaces the protocols that a member supports.
func (g *group) setProtocols(m *classicMember, ps []Protocol) {
	g.protocolCounts.addProtocols(-1, m.protocols)
	m.protocols = ps
	g.protocolCounts.addProtocols(1, ps)
}

// supportsProtocols reports whether a member with this protocol type and these protocols can join: unless the
// group is empty, the type must match and all members must support one of the protocols.
func (g *group) supportsProtocols(protocolType string, ps []Protocol) bool {
	if protocolType == "" || len(ps) == 0 {
		return false
	}
	if g.state == stateEmpty {
		return true
	}
	return protocolType == g.protocolType &&
		slices.ContainsFunc(ps, func(p Protocol) bool { return g.protocolCounts[p.Name] == len(g.members) })
}

// replaceMemberID gives a static member a new member id, which fences the old one.
func (g *group) replaceMemberID(m *classicMember, id string) {
	delete(g.membersByID, m.id)
	if g.leader == m.id {
		g.leader = id
	}
	m.id = id
	g.membersByID[id] = m
}

func (g *group) allJoined() bool {
	return g.parkedJoinCount == len(g.members) && len(g.pendingMembers) == 0
}

// rebalanceTimeout returns the longest rebalance timeout of any member.
func (g *group) rebalanceTimeout() (d time.Duration) {
	for _, m := range g.members {
		d = max(d, m.rebalanceTimeout)
	}
	return d
}

// ensureRejoinedLeader makes sure that the leader is a member with a parked JoinGroup, and chooses another
// leader if necessary. It returns false if no member has a parked JoinGroup.
func (g *group) ensureRejoinedLeader() bool {
	if l := g.member(g.leader); l != nil && l.joinRef != 0 {
		return true
	}
	for _, m := range g.members {
		if m.joinRef != 0 {
			g.leader = m.id
			return true
		}
	}
	return false
}

// selectProtocol returns the protocol with the most votes. Each member votes for the first of its protocols
// that all members support. A tie goes to the protocol whose first voter joined earliest.
func (g *group) selectProtocol() string {
	votes := map[string]int{}
	var candidates []string
	for _, m := range g.members {
		for _, p := range m.protocols {
			if g.protocolCounts[p.Name] != len(g.members) {
				continue
			}
			votes[p.Name]++
			if votes[p.Name] == 1 {
				candidates = append(candidates, p.Name)
			}
			break
		}
	}
	best := ""
	for _, p := range candidates {
		if votes[p] > votes[best] {
			best = p
		}
	}
	return best
}

// startNextGeneration starts a generation with the current members. ms is the current Unix time in ms.
func (g *group) startNextGeneration(ms int64) {
	g.generation++
	for _, m := range g.members {
		m.syncExpected = false
	}
	if len(g.members) == 0 {
		g.protocol = nil
		g.setState(stateEmpty, ms)
	} else {
		g.protocol = new(g.selectProtocol())
		g.setState(stateCompleting, ms)
	}
	g.inInitialDelay = false
	g.computeSubscribedTopics()
}

// computeSubscribedTopics reads the subscribed topics from the members' metadata. They remain unknown if the
// group has members that are not consumers, or metadata that cannot be parsed.
func (g *group) computeSubscribedTopics() {
	g.subscribedTopics, g.subscriptionKnown = nil, false
	if g.protocolType == "" {
		return
	}
	if len(g.members) == 0 {
		g.subscriptionKnown = true
		return
	}
	if g.protocolType != consumerType || g.protocol == nil {
		return
	}
	topics := map[string]struct{}{}
	for _, m := range g.members {
		e := embeddedReader{b: m.metadata(*g.protocol)}
		version, names := e.versionAndTopics()
		if e.malformed || version < 0 {
			return
		}
		for _, t := range names {
			topics[t] = struct{}{}
		}
	}
	g.subscribedTopics, g.subscriptionKnown = topics, true
}

// consumerType is the protocol type of consumers, and the group type of consumer groups.
const consumerType = "consumer"

// mayConsume reports whether the group may still need its offsets of a topic. If the subscription of a group
// of consumers is unknown, it is assumed to include every topic.
func (g *group) mayConsume(topic string) bool {
	if !g.subscriptionKnown {
		return g.protocolType == consumerType
	}
	_, ok := g.subscribedTopics[topic]
	return ok
}

func (m *classicMember) metadata(protocol string) []byte {
	for _, p := range m.protocols {
		if p.Name == protocol {
			return p.Metadata
		}
	}
	return nil
}

func (m *classicMember) hasSameProtocols(ps []Protocol) bool {
	return slices.EqualFunc(m.protocols, ps, func(a, b Protocol) bool {
		return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata)
	})
}

// validateMember checks that a request's member id belongs to the group. If the request has an instance id,
// the member id must also be that of the static member with this instance id.
func (g *group) validateMember(id string, instance *string) kerr.Code {
	if instance != nil {
		m := g.staticMembers[*instance]
		if m == nil {
			return kerr.UnknownMemberID
		}
		if m.id != id {
			return kerr.FencedInstanceID
		}
	}
	if g.member(id) == nil {
		return kerr.UnknownMemberID
	}
	return kerr.None
}

func (g *group) encodeRecord() []byte {
	v := record.GroupValue{
		Version:        3,
		ProtocolType:   g.protocolType,
		Generation:     g.generation,
		Protocol:       g.protocol,
		StateTimestamp: g.stateSince,
	}
	v.Leader = nullable.NullIfEmpty(g.leader)
	for _, m := range g.members {
		r := record.GroupMember{
			ID:               m.id,
			InstanceID:       m.instance,
			ClientID:         m.clientID,
			ClientHost:       m.clientHost,
			RebalanceTimeout: int32(m.rebalanceTimeout.Milliseconds()),
			SessionTimeout:   int32(m.sessionTimeout.Milliseconds()),
			Assignment:       m.assignment,
		}
		if g.protocol != nil {
			r.Subscription = m.metadata(*g.protocol)
		}
		v.Members = append(v.Members, r)
	}
	return v.Encode()
}
