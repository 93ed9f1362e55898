package zab

import (
	"slices"
	"strconv"
)

// Member is one server of an ensemble.
type Member struct {
	ID         ServerID
	Observer   bool
	QuorumAddr string // only compared: a leader whose address changes has to start a new epoch
	Group      int64
	Weight     int64
}

// Membership is one version of an ensemble's configuration. It is immutable.
//
// A majority quorum is the hierarchical quorum with one group in which every voter has weight 1.
type Membership struct {
	Version Zxid
	Members []Member
	Lines   string // the server, group and weight lines, each ending in a newline
}

// Text returns the configuration as /zookeeper/config holds it.
func (m *Membership) Text() string {
	return m.Lines + "version=" + strconv.FormatUint(uint64(m.Version), 16)
}

// Member looks a server up.
func (m *Membership) Member(id ServerID) (Member, bool) {
	i := slices.IndexFunc(m.Members, func(s Member) bool { return s.ID == id })
	if i < 0 {
		return Member{}, false
	}
	return m.Members[i], true
}

// IsVoter reports whether the server is a participant.
func (m *Membership) IsVoter(id ServerID) bool {
	s, ok := m.Member(id)
	return ok && !s.Observer
}

func (m *Membership) canLead(id ServerID) bool {
	s, _ := m.Member(id)
	return s.counts()
}

func (s *Member) counts() bool { return !s.Observer && s.Weight > 0 }

// IsQuorum reports whether the servers in a set hold more than half of the weight in more than half of the
// groups. Groups without weight do not count.
func (m *Membership) IsQuorum(inSet func(ServerID) bool) bool {
	type tally struct{ group, margin int64 }
	tallies := make([]tally, 0, 4)
	for i := range m.Members {
		s := &m.Members[i]
		if !s.counts() {
			continue
		}
		at := slices.IndexFunc(tallies, func(t tally) bool { return t.group == s.Group })
		if at < 0 {
			at, tallies = len(tallies), append(tallies, tally{group: s.Group})
		}
		if inSet(s.ID) {
			tallies[at].margin += s.Weight
		} else {
			tallies[at].margin -= s.Weight
		}
	}
	won := 0
	for _, t := range tallies {
		if t.margin > 0 {
			won++
		}
	}
	return 2*won > len(tallies)
}

// isQuorum reports whether a set is a quorum of the active membership and of the proposed one, if any.
func (n *Node) isQuorum(inSet func(ServerID) bool) bool {
	return n.active.IsQuorum(inSet) && (n.proposed == nil || n.proposed.IsQuorum(inSet))
}

func (n *Node) isVoter(id ServerID) bool {
	return n.active.IsVoter(id) || n.proposed != nil && n.proposed.IsVoter(id)
}

// otherVoters lists the voters of the active and the proposed membership, except this server.
func (n *Node) otherVoters() (ids []ServerID) {
	for _, m := range []*Membership{n.active, n.lastSeen()} {
		for _, s := range m.Members {
			if !s.Observer && s.ID != n.cfg.ID && !slices.Contains(ids, s.ID) {
				ids = append(ids, s.ID)
			}
		}
	}
	return ids
}

func (n *Node) lastSeen() *Membership {
	if n.proposed != nil {
		return n.proposed
	}
	return n.active
}

// setProposed replaces the proposed membership. One that is no newer than the active one clears it.
func (n *Node) setProposed(m *Membership) {
	if m.Version <= n.active.Version {
		m = nil
	}
	if m != n.proposed {
		n.proposed = m
		n.disk.SetMembership(n.active, n.proposed)
	}
}

// activate makes a committed membership the active one, unless a newer one is active already.
func (n *Node) activate(m *Membership) {
	if m.Version <= n.active.Version {
		return
	}
	n.active = m
	if n.proposed != nil && n.proposed.Version <= m.Version {
		n.proposed = nil
	}
	n.disk.SetMembership(n.active, n.proposed)
}

// keepsLeader reports whether a leader can stay in office when the membership changes.
func keepsLeader(from, to *Membership, leader ServerID) bool {
	before, _ := from.Member(leader)
	after, _ := to.Member(leader)
	return after.counts() && after.QuorumAddr == before.QuorumAddr
}
