package balance

import (
	"cmp"
	"math/bits"
)

// evenOutCounts evens out each topic's replicas, and then all replicas. Each begins with the steps that only
// redirect a copy which the plan makes anyway. The removal of a broker takes no other steps.
func (l *layout) evenOutCounts() (moved bool) {
	e := &evener{
		layout: l, counts: make([]int, len(l.brokers)), finished: make([]bool, len(l.brokers)),
		first: make([]int, len(l.brokers)), anySize: l.fillsABroker(),
		held: make([][]offer, len(l.brokers)), cursors: make([][]int32, len(l.brokers)),
	}
	for again := true; again; { // A step of one kind can make room for a step of the other.
		for _, t := range l.topics {
			if len(t.parts) > 1 && e.evenOut(t.parts, EvenTopic) {
				moved = true
			}
		}
		again = e.evenOut(l.parts, EvenReplicas)
		moved = moved || again
	}
	return moved
}

// evener moves replicas from brokers with many to brokers with at least two fewer. That lowers the sum of the
// counts' squares, so it ends.
type evener struct {
	*layout
	reason   Reason               // EvenTopic or EvenReplicas
	freeOnly bool                 // take only steps that add no copy
	anySize  bool                 // do not prefer small replicas
	largest  int64                // the size of the largest partition that is being evened out
	byCost   [maxCost + 1][]*part // buffers of collectOffers

	// These are indexed by broker.
	counts   []int
	held     [][]offer
	first    []int     // the position in held of the first replica that has not left
	finished []bool    // it has no step left in this sweep
	cursors  [][]int32 // for each destination, how many of held were found unfit to go there
}

// offer is a replica that may leave a broker.
type offer struct {
	part *part   // nil once it has left
	only *broker // if set, the only destination to consider
	cost int
	// unfitRacks has a bit for each of the first 64 racks that was found to lower the partition's spread. The
	// other brokers of such a rack are ruled out without reading the partition.
	unfitRacks uint64
}

func (e *evener) evenOut(parts []*part, reason Reason) (moved bool) {
	clear(e.counts)
	e.largest = 0
	for _, p := range parts {
		e.largest = max(e.largest, p.Size)
		for _, b := range p.at {
			e.counts[b.index]++
		}
	}
	e.reason = reason
	for e.uneven() {
		e.freeOnly = true
		if !e.sweep(parts) {
			e.freeOnly = false
			if len(e.goals.Remove) > 0 || !e.sweep(parts) {
				break
			}
		}
		moved = true
	}
	return moved
}

func (e *evener) uneven() bool {
	return e.spread(func(b *broker) int { return e.counts[b.index] }) > 1
}

// maxCost is the cost of the largest partitions.
const maxCost = 63

// cost ranks partitions by size, one rank for each halving. Similar sizes count as equal: always taking the
// smallest would leave a new broker short of bytes, and evenOutBytes does not exchange similar replicas.
func (e *evener) cost(p *part) int {
	if e.anySize || p.Size == 0 {
		return 0
	}
	return maxCost + 1 - bits.Len64(uint64(e.largest/p.Size))
}

// cheapest returns the cost of the first replica that a broker still offers.
func (e *evener) cheapest(b *broker) int {
	if held, first := e.held[b.index], e.first[b.index]; first < len(held) {
		return held[first].cost
	}
	return maxCost
}

// givesBefore prefers the broker with more replicas, and among equals the one with the cheaper offer.
func (e *evener) givesBefore(a, b *broker) bool {
	if d := e.counts[a.index] - e.counts[b.index]; d != 0 {
		return d > 0
	}
	if a.Replicas != b.Replicas {
		return a.Replicas > b.Replicas
	}
	return e.cheapest(a) < e.cheapest(b)
}

// compare orders brokers by the count that is being evened out, then by all their replicas.
func (e *evener) compare(a, b *broker) int {
	if d := e.counts[a.index] - e.counts[b.index]; d != 0 {
		return d
	}
	return cmp.Compare(a.Replicas, b.Replicas)
}

// sweep takes steps, always from the fullest broker that has one. It looks at a replica once for each
// destination, and so may miss steps that later ones make possible.
func (e *evener) sweep(parts []*part) (moved bool) {
	e.collectOffers(parts)
	clear(e.finished)
	for e.uneven() {
		var from *broker
		for _, b := range e.open {
			if !e.finished[b.index] && len(e.held[b.index]) > 0 && (from == nil || e.givesBefore(b, from)) {
				from = b
			}
		}
		if from == nil {
			break
		}
		if e.stepFrom(from) {
			moved = true
		} else {
			e.finished[from.index] = true
		}
	}
	return moved
}

// collectOffers lists the replicas that may move. A step adds no copy if it redirects a new replica, or if an
// old one leaves in place of another. The cheapest come first, and among them the followers, because clients
// notice when a leader leaves.
func (e *evener) collectOffers(parts []*part) {
	for i, held := range e.held {
		if len(held) > 0 {
			e.held[i] = held[:0]
			clear(e.cursors[i])
		}
	}
	clear(e.first)
	for _, p := range parts {
		if p.movable && (!e.freeOnly || p.reason != 0) {
			cost := e.cost(p)
			e.byCost[cost] = append(e.byCost[cost], p)
		}
	}
	for cost, equals := range &e.byCost {
		e.offerEquals(equals, cost)
		e.byCost[cost] = equals[:0]
	}
}

func (e *evener) offerEquals(parts []*part, cost int) {
	for _, leaders := range []bool{false, true} {
		for _, p := range parts {
			for _, b := range p.at {
				if (b.ID == p.Leader) == leaders {
					e.addOffers(p, b, cost)
				}
			}
		}
	}
}

func (e *evener) addOffers(p *part, from *broker, cost int) {
	held := &e.held[from.index]
	if !e.freeOnly || !p.wasOn(from) {
		*held = append(*held, offer{part: p, cost: cost})
		return
	}
	for _, left := range p.origin {
		if left.isOpen() && !p.isOn(left) {
			*held = append(*held, offer{part: p, only: left, cost: cost})
		}
	}
}

// stepFrom moves one replica to the emptiest broker that can take one, and among equals makes the cheapest
// move.
func (e *evener) stepFrom(from *broker) bool {
	var best *broker
	var chosen *offer
	for _, to := range e.open {
		if e.counts[from.index]-e.counts[to.index] <= 1 {
			continue
		}
		order := -1
		if best != nil {
			order = e.compare(to, best)
		}
		if order > 0 || order == 0 && chosen.cost == e.cheapest(from) {
			continue
		}
		if o := e.candidate(from, to); o != nil && (order < 0 || o.cost < chosen.cost) {
			best, chosen = to, o
		}
	}
	if best == nil {
		return false
	}
	chosen.part.move(from, best, e.reason)
	chosen.part = nil
	held, first := e.held[from.index], &e.first[from.index]
	for *first < len(held) && held[*first].part == nil {
		*first++
	}
	e.counts[from.index]--
	e.counts[best.index]++
	return true
}

func (e *evener) candidate(from, to *broker) *offer {
	if e.cursors[from.index] == nil {
		e.cursors[from.index] = make([]int32, len(e.brokers))
	}
	held, rack := e.held[from.index], uint64(1)<<to.rack
	for next := &e.cursors[from.index][to.index]; int(*next) < len(held); *next++ {
		switch o := &held[*next]; {
		case o.part == nil || o.only != nil && o.only != to || o.unfitRacks&rack != 0:
		case !o.part.isOn(from):
			o.part = nil
		case o.part.rackGain(from, to) < 0:
			o.unfitRacks |= rack
		case e.reason == EvenReplicas && !e.freeOnly && !o.part.worthCopying(from, to):
		case o.part.mayMoveIgnoringRacks(from, to) && o.part.keepsTopicEven(from, to):
			return o
		}
	}
	return nil
}

// worthCopying keeps a heavy topic from being copied to make up for a difference in nearly empty ones.
func (p *part) worthCopying(from, to *broker) bool { return !p.topic.heavy || from.heavy-to.heavy > 1 }

func (p *part) keepsTopicEven(from, to *broker) bool { return p.topic.count(from) > p.topic.count(to) }
