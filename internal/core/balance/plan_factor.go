package balance

import (
	"cmp"
	"fmt"
	"slices"
)

// changeFactors gives the partitions of the topics in Goals.Factors their number of replicas. A move either
// adds or drops replicas. It keeps the leader, and all that it keeps are in sync, so it drops no record's
// only copy.
func (l *layout) changeFactors() {
	for _, p := range largestFirst(l.parts) {
		if !p.movable {
			continue
		}
		p.reason = ChangeFactor
		p.blocked = l.changeFactor(p, l.goals.Factors[p.ID.Topic])
		if p.blocked != "" {
			p.setReplicas(p.origin)
		}
	}
}

// changeFactor returns why it has failed, or nothing.
func (l *layout) changeFactor(p *part, factor int) string {
	if factor < len(p.at) && factor < p.MinISR {
		return fmt.Sprintf("it would have fewer replicas than its min.insync.replicas of %d", p.MinISR)
	}
	for len(p.at) > factor {
		i := slices.Index(p.at, p.leastNeeded())
		p.setReplicas(slices.Concat(p.at[:i], p.at[i+1:]))
	}
	for _, b := range p.at {
		switch {
		case b.Drain: // The controller would refuse the target.
			return fmt.Sprintf("its replica on broker %d, which is cordoned, must move first", b.ID)
		case !p.isInSyncOn(b):
			return fmt.Sprintf("its replica on broker %d is not in sync", b.ID)
		}
	}
	if factor > len(l.open) {
		return fmt.Sprintf("too few brokers are running and not cordoned for %d replicas", factor)
	}
	for len(p.at) < factor {
		to := l.destinationOfNewReplica(p)
		if to == nil {
			return l.noRoom()
		}
		if !p.leavesMargin(to, 0) {
			p.overLimit = true
		}
		p.setReplicas(append(slices.Clone(p.at), to))
	}
	return ""
}

// destinationOfNewReplica chooses as if the replica were drained from a broker without a rack.
func (l *layout) destinationOfNewReplica(p *part) *broker {
	source := &broker{Drain: true}
	extended := *p
	extended.at = append(slices.Clone(p.at), source)
	return l.destination(&extended, source, 0)
}

func (p *part) isInSyncOn(b *broker) bool { return !b.Down && slices.Contains(p.ISR, b.ID) }

// leastNeeded returns the replica to drop. Among equals, it is on the broker with the most replicas.
func (p *part) leastNeeded() *broker {
	need := func(b *broker) int {
		sharesRack := slices.ContainsFunc(p.at, func(o *broker) bool { return o != b && o.rack == b.rack })
		switch {
		case b.ID == p.Leader:
			return 4
		case b.Drain || !p.isInSyncOn(b):
			return 0
		case b.rack != 0 && !sharesRack:
			return 3
		case b == p.at[0]: // the preferred leader
			return 2
		}
		return 1
	}
	return slices.MinFunc(p.at, func(a, b *broker) int {
		return cmp.Or(need(a)-need(b), p.topic.count(b)-p.topic.count(a), b.Replicas-a.Replicas)
	})
}

func (p *part) setReplicas(brokers []*broker) {
	for position, b := range p.at {
		p.account(b, position, -1)
	}
	p.at = slices.Clone(brokers)
	for position, b := range p.at {
		p.account(b, position, 1)
	}
}

// keepsOnlyInSync reports whether the move keeps the partition's leader, and no replica outside the ISR.
func (m *Move) keepsOnlyInSync(p *Partition) bool {
	kept := without(m.To, m.Added())
	return slices.Contains(kept, p.Leader) && len(without(kept, p.ISR)) == 0
}
