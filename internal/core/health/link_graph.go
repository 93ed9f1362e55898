package health

import "github.com/kalda/kalda/internal/core/meta"

// linkEnd is the end of a broken link at which the fault probably lies.
type linkEnd int8

const (
	atCaller   linkEnd = iota // in the caller's routes, DNS or credentials
	atListener                // in the address, firewall or security settings of the broker that is called
	inBetween                 // Both ends work with other brokers.
)

// failedCall is a broken link with the node that has found it.
type failedCall struct {
	from meta.NodeID
	BrokenLink
}

// peerSets holds a set of other nodes for each node.
type peerSets map[meta.NodeID]map[meta.NodeID]bool

func (s peerSets) add(node, peer meta.NodeID) {
	if node == peer {
		return
	}
	if s[node] == nil {
		s[node] = map[meta.NodeID]bool{}
	}
	s[node][peer] = true
}

func (s peerSets) hasOtherThan(node, peer meta.NodeID) bool {
	return len(s[node]) > 1 || len(s[node]) == 1 && !s[node][peer]
}

// linkGraph records which calls between brokers fail, and which work.
type linkGraph struct {
	failures  []failedCall
	failsWith peerSets // in either direction
	reaches   peerSets
	reachedBy peerSets
}

func newLinkGraph() *linkGraph {
	return &linkGraph{failsWith: peerSets{}, reaches: peerSets{}, reachedBy: peerSets{}}
}

func (g *linkGraph) addFailure(from meta.NodeID, link BrokenLink) {
	g.failures = append(g.failures, failedCall{from, link})
	g.failsWith.add(from, link.To)
	g.failsWith.add(link.To, from)
}

func (g *linkGraph) addSuccess(from, to meta.NodeID) {
	g.reaches.add(from, to)
	g.reachedBy.add(to, from)
}

// blame picks the end that fails with more peers. In a tie, an end that works with a third broker is cleared.
// Without such evidence it assumes the usual mistakes: the caller's password, or the listener's address.
func (g *linkGraph) blame(c failedCall) linkEnd {
	callerFailures, listenerFailures := len(g.failsWith[c.from]), len(g.failsWith[c.To])
	callerWorks := g.reaches.hasOtherThan(c.from, c.To)
	listenerWorks := g.reachedBy.hasOtherThan(c.To, c.from)
	switch {
	case callerFailures > listenerFailures:
		return atCaller
	case callerFailures < listenerFailures:
		return atListener
	case callerWorks && listenerWorks:
		return inBetween
	case callerWorks:
		return atListener
	case listenerWorks, c.LoginFailed:
		return atCaller
	}
	return atListener
}
