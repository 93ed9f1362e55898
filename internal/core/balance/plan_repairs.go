package balance

import (
	"cmp"
	"fmt"
	"slices"
)

// destination returns the best broker for a replica, or nil. It prefers those that stay within the limit of
// their disks.
func (l *layout) destination(p *part, from *broker, minRackGain int) *broker {
	if to := l.bestBroker(p, from, minRackGain, p.fitsLimit); to != nil {
		return to
	}
	return l.bestBroker(p, from, minRackGain, p.fits)
}

// bestBroker chooses among the brokers that the replica fits: the one that adds a rack, then the one with the
// fewest replicas of the topic, then with the fewest replicas, then with the fewest bytes.
func (l *layout) bestBroker(
	p *part, from *broker, minRackGain int, fits func(from, to *broker) bool,
) (best *broker) {
	var bestGain, bestCount int
	for _, to := range l.open {
		gain := p.rackGain(from, to)
		if gain < minRackGain || !p.mayMoveIgnoringRacks(from, to) || !fits(from, to) {
			continue
		}
		count := p.topic.count(to)
		if best == nil ||
			cmp.Or(bestGain-gain, count-bestCount, to.Replicas-best.Replicas, cmp.Compare(to.Bytes, best.Bytes)) < 0 {
			best, bestGain, bestCount = to, gain, count
		}
	}
	return best
}

// drain empties the brokers to be drained. Large partitions go first, while there is most room.
func (l *layout) drain() {
	var parts []*part
	for _, p := range l.parts {
		if p.movable && slices.ContainsFunc(p.at, (*broker).drains) {
			parts = append(parts, p)
		}
	}
	for _, p := range largestFirst(parts) {
		spareRacks := 0 // A step may give up a rack that an earlier step of the same move has added.
		for _, from := range p.origin {
			if !from.Drain {
				continue
			}
			minRackGain := l.neededRackGain(p, from) - spareRacks
			to := l.destination(p, from, minRackGain)
			if to == nil {
				p.blocked, p.movable = l.whyNoDestination(p, from, minRackGain), false
				p.revert() // The controller would refuse a target that keeps a cordoned broker.
				break
			}
			if !slices.ContainsFunc(p.origin, func(b *broker) bool { return b.rackUnknown }) {
				spareRacks = p.rackGain(from, to) - minRackGain
			}
			p.move(from, to, Drain)
		}
	}
}

// rebuilds reports whether the plan is to replace replicas of the partition that were on failed disks.
func (l *layout) rebuilds(p *part) bool {
	return len(l.goals.Remove) == 0 && !p.awaitsRebuild && slices.ContainsFunc(p.at, p.isLostOn)
}

// rebuild copies the replicas of failed disks to other brokers. A reassignment cannot keep them on their own.
func (l *layout) rebuild() {
	var parts []*part
	for _, p := range l.parts {
		if p.movable && l.rebuilds(p) {
			parts = append(parts, p)
		}
	}
	for _, p := range largestFirst(parts) {
		for _, from := range p.at {
			if !p.isLostOn(from) {
				continue
			}
			if to := l.destination(p, from, 0); to != nil {
				p.move(from, to, Rebuild)
				continue
			}
			why := l.whyNoDestination(p, from, 0)
			if !slices.ContainsFunc(l.open, func(b *broker) bool { return !p.isOn(b) && !p.isLostOn(b) }) {
				why = "no other broker can take the replica"
			}
			p.blocked = fmt.Sprintf("its log directory on broker %d has failed, and %s", from.ID, why)
			p.movable = false
		}
	}
}

// neededRackGain is 1 if the broker's rack is unknown and may be one that the partition would then lack.
func (l *layout) neededRackGain(p *part, from *broker) int {
	addsRack := func(b *broker) bool { return !b.Drain && p.rackGain(from, b) > 0 }
	if from.rackUnknown && slices.ContainsFunc(l.brokers, addsRack) {
		return 1
	}
	return 0
}

func (p *part) revert() {
	for i, b := range p.origin {
		if p.at[i] != b {
			p.move(p.at[i], b, 0)
		}
	}
}

func (l *layout) whyNoDestination(p *part, from *broker, minRackGain int) string {
	why := fmt.Sprintf("too few brokers are running and not cordoned for its %d replicas", len(p.at))
	for _, to := range l.open {
		if p.isOn(to) {
			continue
		}
		if p.rackGain(from, to) >= minRackGain {
			return l.noRoom()
		}
		why = fmt.Sprintf("moving its replica off broker %d in rack %s would leave the partition in fewer racks", from.ID, from.Rack)
		if i := slices.IndexFunc(p.at, func(b *broker) bool { return b.rackUnknown }); i >= 0 {
			why = fmt.Sprintf("a move might leave the partition in fewer racks, because the rack of broker %d, which is down, is unknown", p.at[i].ID)
		}
	}
	return why
}

func (l *layout) noRoom() string {
	return fmt.Sprintf("it would fill each possible destination's disk beyond %d%%", l.goals.MaxDiskPercent)
}

// repairRacks moves replicas that share a rack to racks that the partition does not use.
func (l *layout) repairRacks() {
	if !slices.ContainsFunc(l.open, func(b *broker) bool { return b.rack != 0 }) {
		return
	}
	for _, p := range l.parts {
		for p.movable && !p.drainOnly {
			from := p.redundantInRack()
			if from == nil {
				break
			}
			to := l.destination(p, from, 1)
			if to == nil {
				if slices.ContainsFunc(l.open, func(b *broker) bool { return p.rackGain(from, b) > 0 }) {
					p.blocked = fmt.Sprintf("a replica could move to another rack, but would fill each disk there to about %d%% or more", l.goals.MaxDiskPercent)
				}
				break
			}
			p.move(from, to, RackSpread)
		}
	}
}

// redundantInRack returns the most loaded of the running replicas that add no rack to the partition, or nil.
func (p *part) redundantInRack() (worst *broker) {
	for _, b := range p.at {
		shares := slices.ContainsFunc(p.at, func(o *broker) bool { return o != b && o.rack == b.rack })
		addsRack := !shares && b.rack != 0
		if addsRack || b.Down {
			continue
		}
		if worst == nil || cmp.Or(p.topic.count(b)-p.topic.count(worst), b.Replicas-worst.Replicas) > 0 {
			worst = b
		}
	}
	return worst
}

// relieveDisks moves the largest replicas off each broker that is too full, until it no longer is.
func (l *layout) relieveDisks() {
	if !slices.ContainsFunc(l.open, (*broker).overfull) {
		return
	}
	held := l.byBroker(largestFirst(l.parts))
	for _, from := range l.open {
		for _, p := range held[from.index] {
			if !from.overfull() || p.tiny {
				break
			}
			if to := l.bestBroker(p, from, 0, p.fitsLimit); to != nil {
				p.move(from, to, FullDisk)
			}
		}
	}
}
