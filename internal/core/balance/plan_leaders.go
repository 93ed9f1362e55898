package balance

import "slices"

// evenOutLeaders reorders replicas, which copies nothing. A broker that leads too much may share no partition
// with one that leads too little, so leaderships are passed along a chain of brokers. When no chain is left,
// no order of these replicas is more even (Harvey et al., "Semi-matchings for bipartite graphs and load
// balancing").
func (l *layout) evenOutLeaders() {
	n := len(l.brokers)
	g := &leaderGraph{layout: l, edges: make([][][]*part, n), previous: make([]*broker, n)}
	for _, moving := range []bool{false, true} { // The last are used first: those that change anyway.
		for _, p := range l.parts {
			if p.movable && p.copies() == moving {
				g.addEdges(p)
			}
		}
	}
	for givers := slices.Clone(l.open); len(givers) > 0; {
		from := slices.MaxFunc(givers, func(a, b *broker) int { return a.Leaders - b.Leaders })
		to := g.search(from)
		if to == nil {
			givers = slices.DeleteFunc(givers, func(b *broker) bool { return b == from })
			continue
		}
		for ; to != from; to = g.previous[to.index] {
			p := g.edge(g.previous[to.index], to)
			p.prefer(to)
			g.addEdges(p)
		}
	}
}

type leaderGraph struct {
	*layout
	// edges[a][b] are partitions that prefer broker a and have a replica on b. Outdated entries are dropped
	// when they are met.
	edges    [][][]*part
	previous []*broker // the chains of the last search
}

func (g *leaderGraph) addEdges(p *part) {
	if len(p.at) < 2 {
		return
	}
	leader := p.at[0].index
	if g.edges[leader] == nil {
		g.edges[leader] = make([][]*part, len(g.brokers))
	}
	for _, b := range p.at[1:] {
		g.edges[leader][b.index] = append(g.edges[leader][b.index], p)
	}
}

// edge returns a partition whose leadership can pass between the brokers, or nil.
func (g *leaderGraph) edge(from, to *broker) *part {
	if g.edges[from.index] == nil {
		return nil
	}
	for list := &g.edges[from.index][to.index]; len(*list) > 0; *list = (*list)[:len(*list)-1] {
		if p := (*list)[len(*list)-1]; p.at[0] == from {
			return p
		}
	}
	return nil
}

// search returns the end of a short chain to a broker with at least two leaderships fewer, or nil.
func (g *leaderGraph) search(from *broker) (best *broker) {
	clear(g.previous)
	g.previous[from.index] = from
	for queue := []*broker{from}; len(queue) > 0 && best == nil; queue = queue[1:] {
		for _, to := range g.open {
			if g.previous[to.index] != nil || g.edge(queue[0], to) == nil {
				continue
			}
			g.previous[to.index], queue = queue[0], append(queue, to)
			if from.Leaders-to.Leaders > 1 && (best == nil || to.Leaders < best.Leaders) {
				best = to
			}
		}
	}
	return best
}

// prefer makes one of the replicas the first.
func (p *part) prefer(b *broker) {
	i := slices.Index(p.at, b)
	p.at[0].Leaders--
	b.Leaders++
	p.at[0], p.at[i] = b, p.at[0]
	p.reason |= EvenLeaders
}
