package balance

import (
	"fmt"
	"slices"
)

// notes says what the plan assumes, and what it leaves uneven and why. The sentences have no figure that
// changes with the traffic, so that a log can report each of them once.
func (l *layout) notes() (notes []string) {
	for _, b := range l.open {
		if len(b.Lookalikes) > 0 && b.incoming() > max(b.diskRoom, 0)*int64(len(b.Disks)) {
			notes = append(notes, fmt.Sprintf("Several log directories of broker %d report the same space. The plan counts them as separate disks; if they share one, not all replicas will fit.", b.ID))
		}
	}
	if len(l.goals.Remove) > 0 || len(l.open) < 2 {
		return notes
	}
	if shortfalls := l.shortfalls(); len(shortfalls) > 0 { // They also explain the topics, bytes and leaders.
		return append(notes, shortfalls...)
	}
	if i := slices.IndexFunc(l.topics, l.isUneven); i >= 0 {
		notes = append(notes, fmt.Sprintf("Some topics, such as %s, stay uneven, because racks, disk space or partitions that cannot move allow no better placement.", l.topics[i].parts[0].ID.Topic))
	}
	if _, outside := l.byteTarget(); slices.ContainsFunc(l.open, outside) {
		notes = append(notes, "The brokers' bytes stay uneven, because no exchange of a large replica for a small one would help and also respect racks, disk space and each topic's spread.")
	}
	if l.spread(leadersOf) > 1 {
		notes = append(notes, "The brokers' leaders stay uneven, because the surplus partitions have no other replica that can lead without making its topic uneven.")
	}
	return notes
}

func (l *layout) isUneven(t *topic) bool {
	return len(t.parts) > 1 && (l.spread(t.count) > 1 || l.spread(t.ledBy) > 1)
}

// shortfalls explains each broker that keeps at least two replicas fewer than another. It compares it with
// the fullest broker of its own rack if that is such a one, because racks are then not the reason.
func (l *layout) shortfalls() (notes []string) {
	if l.spread(func(b *broker) int { return b.Replicas }) <= 1 {
		return nil
	}
	held, order := l.byBroker(l.parts), slices.Clone(l.open)
	slices.SortStableFunc(order, func(a, b *broker) int { return b.Replicas - a.Replicas })
	for _, to := range l.open {
		from := order[slices.IndexFunc(order, func(b *broker) bool { return b.rack == to.rack })]
		if from.Replicas-to.Replicas <= 1 {
			from = order[0]
		}
		if from.Replicas-to.Replicas > 1 {
			why := l.whyNoMore(held[from.index], from, to)
			notes = append(notes, fmt.Sprintf("Broker %d keeps fewer replicas than others, because %s.", to.ID, why))
		}
	}
	return notes
}

func (l *layout) whyNoMore(held []*part, from, to *broker) string {
	if to.FailedDisk {
		return "one of its log directories has failed"
	}
	why := "the partitions that it could take cannot be moved"
	for _, p := range held {
		switch {
		case p.isOn(to):
		case p.rackGain(from, to) < 0:
			why = "a move to it would leave a partition in fewer racks"
		case !p.fits(from, to):
			limit := float64(l.goals.MaxDiskPercent)
			return fmt.Sprintf("its disk would be more than %.4g%% full, where balancing stops to stay clear of the limit of %g%%",
				limit-min(limit/marginDivisor, 100-limit), limit)
		case !p.worthCopying(from, to):
			why = "it lacks only nearly empty partitions that cannot move there, and copying a large one instead would gain nothing"
		}
	}
	return why
}
