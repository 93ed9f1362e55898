package balance

import "math"

// Brokers report reserved blocks and other programs' files as used, so a disk with plenty of room can be at
// Goals.MaxDiskPercent before it has a replica. Harmless moves may therefore pass that limit, as long as the
// disk keeps ample room: it stays within maxExcessPercent of the limit, keeps half of the space above the
// limit, and keeps minAmpleBytes.
const (
	maxExcessPercent = 5
	minAmpleBytes    = 10 << 30
)

const (
	// tinyDivisor makes a replica tiny if it takes at most a millionth of the smallest disk.
	tinyDivisor = 1_000_000
	// minorDivisor makes a broker's replicas a minor part of a disk if they take at most a twentieth of it.
	minorDivisor = 20
	// equallyFull is the fraction of their capacity by which two equally full disks may differ.
	equallyFull = 0.01
)

// ampleRoom is how many bytes each of the broker's disks can take and still keep ample room.
func (b *Broker) ampleRoom(maxPercent int) int64 {
	ceiling := maxPercent + min(maxExcessPercent, (100-maxPercent)/2)
	bytes := int64(math.MaxInt64)
	for _, d := range b.Disks {
		bytes = min(bytes, d.room(ceiling), d.Capacity-d.Used-minAmpleBytes)
	}
	return bytes
}

// incoming is what the moves in flight and the plan have yet to copy to the broker.
func (b *broker) incoming() int64 { return b.diskRoom*b.volumes() - b.room }

// excess is the fraction of its capacity by which the fullest disk is above the limit if it gains bytes.
func (b *broker) excess(bytes int64) float64 { return float64(bytes-b.diskRoom) / float64(b.capacity) }

// markTinyParts sets part.tiny. A replica that was tiny only for some disks could move in a circle.
func (l *layout) markTinyParts() {
	smallest := int64(math.MaxInt64)
	for _, b := range l.open {
		if b.spaceKnown {
			smallest = min(smallest, b.capacity)
		}
	}
	for _, p := range l.parts {
		p.tiny = p.Size <= smallest/tinyDivisor
	}
}

// fits reports whether the destination's disks allow a move.
func (p *part) fits(from, to *broker) bool {
	if to.FailedDisk && !p.mustLeave(from) {
		return false
	}
	return p.fitsLimit(from, to) || p.isHarmless(from, to)
}

func (p *part) fitsLimit(from, to *broker) bool {
	if p.mustLeave(from) || p.tiny {
		return p.leavesMargin(to, 0)
	}
	return p.leavesMargin(to, to.margin)
}

// leavesMargin reports whether a broker that takes the replica stays margin bytes below the limit.
func (p *part) leavesMargin(to *broker, margin int64) bool {
	needed := p.Size + margin
	return !to.spaceKnown || needed <= to.slack && (to.hasRoom(needed) || p.wasOn(to))
}

// isHarmless reports whether a move may pass the limit of a broker whose space is known.
func (p *part) isHarmless(from, to *broker) bool {
	arriving := to.incoming() + p.Size
	switch {
	case arriving > to.ample:
		return false
	case p.tiny:
		return true
	case p.mustLeave(from): // A cordoned, dead or failed source has no disk to compare with.
		return to.Bytes+p.Size <= to.capacity/minorDivisor
	case !from.spaceKnown:
		return false
	}
	// Comparing the disks as they will be afterwards keeps a move from merely exchanging their roles.
	leaving := from.slack - from.initialSlack + from.freeing + p.Size
	source, destination := from.excess(-leaving), to.excess(arriving)
	crossesLimit := source <= 0 && destination > 0 // The destination's relief could undo such a move.
	return destination <= source+equallyFull && !crossesLimit
}
