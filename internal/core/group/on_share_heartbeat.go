package group

import (
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

func (c *Core) onShareHeartbeat(in *ShareHeartbeat) Output {
	c.see(in.Image)
	out, no := &ShareBeat{}, in.check()
	switch {
	case no != nil:
	case in.Epoch < 0:
		out, no = c.sharerLeaves(in)
	default:
		out, no = c.sharerBeats(in)
	}
	if no != nil {
		return &ShareBeat{Code: no.code, Message: no.text}
	}
	return out
}

// maxShareMember is the longest id of a member: that of a UUID's text.
const maxShareMember = 36

// check is what can be said about a request without its group.
func (in *ShareHeartbeat) check() *refusal {
	switch {
	case strings.TrimSpace(in.Group) == "":
		return refuse(kerr.InvalidRequest, "GroupId can't be empty.")
	case in.Member == "" || len(in.Member) > maxShareMember:
		return &refusal{code: kerr.InvalidRequest}
	case strings.TrimSpace(in.Member) == "":
		return refuse(kerr.InvalidRequest, "MemberId can't be empty.")
	case tooLong(in.Group):
		return refuse(kerr.InvalidRequest, "Name too long.")
	case in.Epoch < -1:
		return refuse(kerr.InvalidRequest, "MemberEpoch is invalid.")
	case in.Rack != nil && strings.TrimSpace(*in.Rack) == "":
		return refuse(kerr.InvalidRequest, "RackId can't be empty.")
	case in.Epoch == 0 && len(in.Topics) == 0:
		return refuse(kerr.InvalidRequest, "SubscribedTopicNames must be set in first request.")
	}
	return nil
}

func (c *Core) newShareGroup(id string) *group {
	g := c.newGroup(id)
	g.shares = newSharing()
	c.onUndo(func() { c.dropGroup(g) })
	return g
}

// sharesOf finds a share group, or makes it for its first member.
func (c *Core) sharesOf(in *ShareHeartbeat) (*group, *refusal) {
	g := c.group(in.Group)
	switch {
	case g == nil && in.Epoch == 0:
		return c.newShareGroup(in.Group), nil
	case g == nil && in.Epoch > 0:
		return nil, refuse(kerr.GroupIDNotFound, "Share group %s not found.", in.Group)
	case g == nil:
		return nil, refuse(kerr.GroupIDNotFound, "Group %s not found.", in.Group)
	case g.shares == nil:
		return nil, refuse(kerr.GroupIDNotFound, "Group %s is not a share group.", in.Group)
	}
	return g, nil
}

func (c *Core) sharerBeats(in *ShareHeartbeat) (*ShareBeat, *refusal) {
	g, no := c.sharesOf(in)
	if no != nil {
		return nil, no
	}
	s := g.shares
	old := s.member(in.Member)
	switch {
	case old == nil && s.members.Len() >= c.cfg.ShareMaxSize:
		return nil, refuse(kerr.GroupMaxSizeReached,
			"The share group has reached its maximum capacity of %d members.", c.cfg.ShareMaxSize)
	case old == nil && in.Epoch != 0:
		return nil, refuse(kerr.UnknownMemberID, "Member %s is not a member of group %s.", in.Member, g.id)
	case old != nil && in.Epoch != 0 && in.Epoch != old.epoch && in.Epoch != old.previous:
		return nil, old.fence(in.Epoch)
	}
	n := sharer{id: in.Member}
	if old != nil {
		n = *old
	}
	in.update(&n)
	now := c.advanceSharer(g, old, &n)
	out := &ShareBeat{
		Member: n.id, Epoch: now.epoch, Begin: c.beginStates(g),
		Interval: c.groupSetting(g.id, "share.heartbeat.interval.ms", &c.cfg.ShareHeartbeat),
	}
	if in.Topics != nil || !slices.Equal(now.assigned, n.assigned) {
		if out.Assignment = now.assigned; out.Assignment == nil {
			out.Assignment = parts{}
		}
	}
	return out, nil
}

func (m *sharer) fence(epoch int32) *refusal {
	if epoch > m.epoch {
		return refuse(kerr.FencedMemberEpoch, "The share group member has a greater member epoch (%d) than the one known by the group coordinator (%d). "+
			"The member must abandon all its partitions and rejoin.",
			epoch, m.epoch)
	}
	return refuse(kerr.FencedMemberEpoch, "The share group member has a smaller member epoch (%d) than the one known by the group coordinator (%d), and it does not match the previous member epoch (%d). "+
		"The member must abandon all its partitions and rejoin.", epoch, m.epoch, m.previous)
}

// update is what the request says about the member. nil is unchanged.
func (in *ShareHeartbeat) update(m *sharer) {
	m.clientID, m.clientHost = in.ClientID, in.ClientHost
	if in.Rack != nil {
		m.rack = in.Rack
	}
	if in.Topics != nil {
		m.topics = slices.Compact(slices.Sorted(slices.Values(in.Topics)))
	}
}

// advanceSharer is what a heartbeat does: the member is n now, who was old; the group's epoch moves if that
// matters to the assignment, the assignment is made anew if it is due, and the member goes there at once.
func (c *Core) advanceSharer(g *group, old, n *sharer) *sharer {
	s := g.shares
	subscribes := old == nil || !slices.Equal(old.topics, n.topics)
	if subscribes || !equal(old.rack, n.rack) || old.clientID != n.clientID || old.clientHost != n.clientHost {
		c.putSharer(s, n)
		v := record.ShareMember{RackID: n.rack, ClientID: n.clientID, ClientHost: n.clientHost, Topics: n.topics}
		c.writeConsumer(g, record.KindShareMember, n.id, v.Encode())
	}
	changed := subscribes || s.epoch <= s.assignmentEpoch && s.unassigned(c.image) || c.topicsChanged(s)
	if changed {
		c.bumpShares(g)
	}
	c.assignShares(g)
	now := n
	if changed || n.epoch != s.assignmentEpoch { // It loses deleted topics even before the next assignment.
		x := *n
		if x.epoch != s.assignmentEpoch {
			x.previous, x.epoch = n.epoch, s.assignmentEpoch
		}
		x.assigned = c.wanted(n, s.target[n.id])
		now = &x
	}
	if now != n && (old == nil || now.epoch != n.epoch || !slices.Equal(now.assigned, n.assigned)) {
		c.putSharer(s, now)
		v := record.ShareCurrent{Epoch: now.epoch, PreviousEpoch: now.previous, Assigned: now.assigned.asTopics()}
		c.writeConsumer(g, record.KindShareCurrent, now.id, v.Encode())
	}
	c.touchSharer(g, now.id)
	return now
}

// topicsChanged says whether topics that matter have changed since the group's epoch began.
func (c *Core) topicsChanged(s *sharing) bool {
	if c.image == nil || s.seen == c.image {
		return false
	}
	s.seen = c.image
	return metadataHash(c.image, s.subscribed()) != s.hash
}

// wanted are those of ps whose topics the member still subscribes to.
func (c *Core) wanted(m *sharer, ps parts) (out parts) {
	for _, p := range ps {
		name, ok := topicName(c.image, p.topic)
		if _, sub := slices.BinarySearch(m.topics, name); ok && sub {
			out = append(out, p)
		}
	}
	return out
}

func (c *Core) sharerLeaves(in *ShareHeartbeat) (*ShareBeat, *refusal) {
	g, no := c.sharesOf(in)
	if no != nil {
		return nil, no
	}
	if g.shares.member(in.Member) == nil {
		return nil, refuse(kerr.UnknownMemberID, "Member %s is not a member of group %s.", in.Member, g.id)
	}
	c.removeSharer(g, in.Member)
	return &ShareBeat{Member: in.Member, Epoch: in.Epoch}, nil
}

func (c *Core) onDescribeShare(in *DescribeShare) Output {
	g := c.group(in.Group)
	switch {
	case in.Group == "":
		return &ShareDescribed{Code: kerr.InvalidGroupID}
	case g == nil:
		return &ShareDescribed{Code: kerr.GroupIDNotFound, Message: "Group " + in.Group + " not found."}
	case g.shares == nil:
		return &ShareDescribed{
			Code: kerr.GroupIDNotFound, Message: "Group " + in.Group + " is not a share group.",
		}
	}
	s := g.shares
	out := &ShareDescribed{State: s.state(), Epoch: s.epoch, AssignmentEpoch: s.assignmentEpoch}
	s.members.Scan(func(_ string, m *sharer) bool {
		out.Members = append(out.Members, DescribedSharer{
			Member: m.id, Rack: m.rack, Epoch: m.epoch, ClientID: m.clientID, ClientHost: m.clientHost,
			Topics: m.topics, Has: m.assigned,
		})
		return true
	})
	return out
}
