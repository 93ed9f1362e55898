package balance

import (
	"cmp"
	"slices"
)

// evenOutLeaders evens out each topic's leaders and then all leaders, because clients' traffic follows
// leaders and topics differ in traffic. It only reorders replicas, which copies nothing.
//
// A broker that leads too much may share no partition with one that leads too little, so leaderships are
// passed along a chain of brokers. When no chain is left, no order of these replicas is more even (Harvey et
// al., "Semi-matchings for bipartite graphs and load balancing").
func (l *layout) evenOutLeaders() {
	n := len(l.brokers)
	g := &leaderGraph{
		layout: l, counts: make([]int, n), edges: make([][]leaderEdge, n), previous: make([]*broker, n),
	}
	for _, t := range l.topics {
		if len(t.parts) > 1 {
			g.evenOut(t.parts)
		}
	}
	g.keepsTopics = true
	for again := true; again; { // A chain can make an edge usable that was dropped.
		again = g.evenOut(l.parts)
	}
	l.relayLeaders()
}

// leaderGraph says between which brokers the leaderships of some partitions can pass.
type leaderGraph struct {
	*layout
	keepsTopics bool // a leadership may pass only to a broker that leads less of its topic

	// These are indexed by broker.
	counts   []int // how many of the partitions it leads
	edges    [][]leaderEdge
	previous []*broker // the chains of the last search
}

// leaderEdge has partitions that one broker leads, and of which another has a replica.
type leaderEdge struct {
	to    *broker
	parts []*part // outdated entries are dropped when they are met
}

func (g *leaderGraph) evenOut(parts []*part) (changed bool) {
	givers := g.countLeaders(parts)
	if len(givers) == 0 {
		return false
	}
	for i := range g.edges {
		g.edges[i] = g.edges[i][:0]
	}
	for _, changes := range []bool{false, true} { // The last are used first: those that change anyway.
		for _, p := range parts {
			if p.movable && (p.reason != 0) == changes {
				g.addEdges(p)
			}
		}
	}
	for len(givers) > 0 {
		from := slices.MaxFunc(givers, g.compare)
		to := g.search(from)
		if to == nil { // The brokers that it reaches lead no more than it does, so they have no chain either.
			givers = slices.DeleteFunc(givers, func(b *broker) bool { return g.previous[b.index] != nil })
			continue
		}
		g.counts[from.index]--
		g.counts[to.index]++
		for ; to != from; to = g.previous[to.index] {
			leader := g.previous[to.index]
			p := g.usable(leader, g.edge(leader, to))
			p.prefer(to)
			g.addEdges(p)
		}
		changed = true
	}
	return changed
}

// countLeaders fills g.counts. It returns the open brokers, or nil if they are even.
func (g *leaderGraph) countLeaders(parts []*part) []*broker {
	clear(g.counts)
	for _, p := range parts {
		if len(p.at) > 0 {
			g.counts[p.at[0].index]++
		}
	}
	if g.spread(func(b *broker) int { return g.counts[b.index] }) <= 1 {
		return nil
	}
	return slices.Clone(g.open)
}

// compare orders brokers by the count that is being evened out, then by all their leaderships.
func (g *leaderGraph) compare(a, b *broker) int {
	return cmp.Or(g.counts[a.index]-g.counts[b.index], a.Leaders-b.Leaders)
}

func (g *leaderGraph) addEdges(p *part) {
	for i, b := range p.at {
		if i > 0 && p.mayLead(b) {
			e := g.edge(p.at[0], b)
			e.parts = append(e.parts, p)
		}
	}
}

// edge returns the edge between two brokers, which it adds if need be.
func (g *leaderGraph) edge(from, to *broker) *leaderEdge {
	edges := g.edges[from.index]
	for i := range edges {
		if edges[i].to == to {
			return &edges[i]
		}
	}
	g.edges[from.index] = append(edges, leaderEdge{to: to})
	return &g.edges[from.index][len(edges)]
}

// usable returns a partition whose leadership can pass along the edge, or nil.
func (g *leaderGraph) usable(from *broker, e *leaderEdge) *part {
	for ; len(e.parts) > 0; e.parts = e.parts[:len(e.parts)-1] {
		p := e.parts[len(e.parts)-1]
		if p.at[0] == from && (!g.keepsTopics || p.topic.ledBy(from) > p.topic.ledBy(e.to)) {
			return p
		}
	}
	return nil
}

// search returns the end of a short chain to a broker with at least two leaderships fewer, or nil.
func (g *leaderGraph) search(from *broker) (best *broker) {
	clear(g.previous)
	g.previous[from.index] = from
	queue := append(make([]*broker, 0, 128), from)
	for ; len(queue) > 0 && best == nil; queue = queue[1:] {
		edges := g.edges[queue[0].index]
		for i := range edges {
			to := edges[i].to
			if g.previous[to.index] != nil || g.usable(queue[0], &edges[i]) == nil {
				continue
			}
			g.previous[to.index], queue = queue[0], append(queue, to)
			if g.counts[from.index]-g.counts[to.index] > 1 && (best == nil || g.compare(to, best) < 0) {
				best = to
			}
		}
	}
	return best
}

func (p *part) mayLead(b *broker) bool { return b.isOpen() && !p.isLostOn(b) }

// prefer makes one of the replicas the first.
func (p *part) prefer(b *broker) {
	i := slices.Index(p.at, b)
	p.accountLeader(p.at[0], -1)
	p.accountLeader(b, 1)
	p.at[0], p.at[i] = b, p.at[0]
	p.reason |= EvenLeaders
}
