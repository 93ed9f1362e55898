package canstop

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/zab"
)

// Quorum is a ZooKeeper ensemble or a KRaft quorum. The latter is one group of voters with the weight 1.
type Quorum struct {
	Membership zab.Membership
	// Current holds the members that have shown, since the question, that they lead or keep up with the leader.
	Current map[int64]bool
	// NotReady holds the members that say that they are not ready, as one does while it stops.
	NotReady map[int64]bool
}

// Decide says whether the quorum survives the stop of a member.
func (q *Quorum) Decide(node int64) Verdict {
	if _, isMember := q.Membership.Member(node); !isMember {
		return noSuchNode(node)
	}
	return q.without(node)
}

// DecideForAll says whether a node can stop although the servers have different lists of members, as during a
// change by rolling restart. The others must then be a quorum under each list.
func DecideForAll(views []*Quorum, node int64) Verdict {
	if len(views) == 1 {
		return views[0].Decide(node)
	}
	if !slices.ContainsFunc(views, func(q *Quorum) bool { return !q.Decide(node).Final }) {
		return noSuchNode(node)
	}
	verdict := Verdict{Node: node}
	for _, q := range views {
		v := q.without(node)
		if slices.ContainsFunc(views, q.hasQuorumOutside) {
			v.Obstacles = append(v.Obstacles, Reason{Text: "the voters that only one list has are a quorum by themselves"})
		}
		if !v.CanStop() {
			v.Obstacles = slices.Insert(v.Obstacles, 0, Reason{Text: "the servers disagree about the voters"})
			return v
		}
		if len(v.Notes) > 0 {
			verdict.Notes = v.Notes
		}
	}
	return verdict
}

// hasQuorumOutside reports whether q can work without any voter of other. Its servers may then answer
// although they have never had the data.
func (q *Quorum) hasQuorumOutside(other *Quorum) bool {
	return q.Membership.IsQuorum(func(id int64) bool { return !other.Membership.IsVoter(id) })
}

func noSuchNode(node int64) Verdict {
	return Unknown(node, fmt.Sprintf("the cluster has no node %d", node), true)
}

func (q *Quorum) without(node int64) Verdict {
	v := Verdict{Node: node}
	remains := func(id int64) bool { return id != node && q.Current[id] && !q.NotReady[id] }
	if q.Membership.IsQuorum(remains) {
		return v
	}
	var missing []string
	for _, m := range q.Membership.Members {
		switch {
		case m.ID == node || m.Observer || m.Weight == 0:
		case !q.Current[m.ID]:
			missing = append(missing, fmt.Sprintf("voter %d is down, behind or unreachable", m.ID))
		case q.NotReady[m.ID]:
			missing = append(missing, fmt.Sprintf("voter %d is not ready", m.ID))
		}
	}
	if len(missing) == 0 {
		v.Notes = []Reason{{Text: "there is no quorum while this voter is stopped"}}
	} else {
		v.Obstacles = []Reason{{Text: "the quorum would be lost: " + strings.Join(missing, "; ")}}
	}
	return v
}
