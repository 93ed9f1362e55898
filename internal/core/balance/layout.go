package balance

import (
	"cmp"
	"math"
	"slices"
)

// layout is the placement that a plan has reached so far. The plan is its difference from the cluster, so a
// replica that several steps move is copied once.
type layout struct {
	goals   Goals
	brokers []*broker // by id
	byID    map[NodeID]*broker
	open    []*broker // those that may take replicas
	topics  []*topic
	parts   []*part
}

type broker struct {
	Broker
	Load
	index int
	rack  int // 0: none, or unknown
	// rackUnknown is set for a broker that is not listed. Before Kafka 4.0 no stopped broker is.
	rackUnknown bool
	// room is what the disks may still take, in equal parts, until the fullest reaches the limit. Replicas that
	// leave do not add to it, because they may leave last. slack is what all disks together may take once every
	// move has ended.
	room, slack int64
	spaceKnown  bool
	// diskRoom is what the fullest disk may take before the plan. largestCopy is the largest replica that the
	// plan has sent here: it is not spread over the disks, and the next one may join it.
	diskRoom, largestCopy int64
	heavy                 int // its replicas of heavy topics
	// margin is the part of room and slack that only a drain or a rebuild may use. Sizes change all the time,
	// and a disk that is filled to the limit would soon be relieved again.
	margin int64
	// freeing is the size of replicas that have just left, and may still be on the disks. It is no reason to
	// relieve the broker, and no room for other replicas.
	freeing int64

	capacity int64 // of the fullest disk
	// ample is how many bytes each of the broker's disks can take and still keep ample room, as the plan
	// begins.
	ample        int64
	initialSlack int64 // slack without any move
}

func (b *broker) drains() bool   { return b.Drain }
func (b *broker) isOpen() bool   { return !b.Drain && !b.Down }
func (b *broker) overfull() bool { return b.spaceKnown && b.slack+b.freeing < 0 }

func (b *broker) hasRoom(bytes int64) bool {
	n := b.volumes()
	return bytes*n <= b.room && (n == 1 || bytes <= b.diskRoom-b.largestCopy)
}

type topic struct {
	parts []*part
	heavy bool // It is costly to copy: one of its partitions is not small beside the cluster's largest.
	// counts and leaders are the replicas and the preferred leaders by broker index. A small topic has none, and
	// is counted on demand: a cluster may have as many topics as partitions.
	counts, leaders []int32
}

const smallTopic = 4

// marginDivisor makes broker.margin a twentieth of what the fullest disk may hold. The margin is never more
// than the space above the limit, so a limit of 100%, at which no disk is relieved, has none.
const marginDivisor = 20

type part struct {
	*Partition
	topic      *topic
	origin, at []*broker // the replicas before the plan, and now
	movable    bool
	drainOnly  bool // its replicas move only if they must
	tiny       bool // its size matters to no disk
	overLimit  bool // The plan has placed a new replica where it may pass Goals.MaxDiskPercent.
	reason     Reason
	blocked    string
	// storage backs at and origin for up to three replicas. Searches are bound by cache misses.
	storage [2][3]*broker
}

func newLayout(c *Cluster, goals Goals) *layout {
	l := &layout{goals: goals, byID: map[NodeID]*broker{}}
	l.addBrokers(c)
	topics, parts := map[string]*topic{}, make([]part, len(c.Partitions))
	for i := range parts {
		p := &parts[i]
		p.Partition, p.drainOnly = &c.Partitions[i], c.Partitions[i].copyHazards() != nil
		p.topic = topics[p.ID.Topic]
		if p.topic == nil {
			p.topic = &topic{}
			topics[p.ID.Topic], l.topics = p.topic, append(l.topics, p.topic)
		}
		p.topic.parts, l.parts = append(p.topic.parts, p), append(l.parts, p)
		l.place(p)
	}
	for _, t := range l.topics {
		if len(t.parts) <= smallTopic {
			continue
		}
		t.counts, t.leaders = make([]int32, len(l.brokers)), make([]int32, len(l.brokers))
		for _, p := range t.parts {
			if len(p.at) > 0 {
				t.leaders[p.at[0].index]++
			}
			for _, b := range p.at {
				t.counts[b.index]++
			}
		}
	}
	l.markHeavyTopics()
	l.markTinyParts()
	return l
}

// heavyDivisor makes a topic heavy if one of its partitions has a 64th of the size of the cluster's largest.
const heavyDivisor = 64

// markHeavyTopics sets apart the topics that are costly to copy from those that are nearly empty.
func (l *layout) markHeavyTopics() {
	var largest int64
	for _, p := range l.parts {
		largest = max(largest, p.Size)
	}
	for _, t := range l.topics {
		t.heavy = slices.ContainsFunc(t.parts, func(p *part) bool { return p.Size > largest/heavyDivisor })
	}
	for _, p := range l.parts {
		if p.topic.heavy {
			for _, b := range p.at {
				b.heavy++
			}
		}
	}
}

func (l *layout) addBrokers(c *Cluster) {
	add := func(b Broker) {
		if l.byID[b.ID] == nil {
			b.Drain = b.Drain || l.removes(b.ID)
			l.byID[b.ID] = &broker{Broker: b, rackUnknown: b.unlisted}
			l.brokers = append(l.brokers, l.byID[b.ID])
		}
	}
	for _, b := range c.Brokers {
		add(b)
	}
	for i := range c.Partitions {
		for _, id := range c.Partitions[i].Replicas {
			if l.byID[id] == nil {
				add(Broker{ID: id, Down: true, unlisted: true})
			}
		}
	}
	slices.SortFunc(l.brokers, func(a, b *broker) int { return cmp.Compare(a.ID, b.ID) })
	racks := map[string]int{"": 0}
	for i, b := range l.brokers {
		if _, seen := racks[b.Rack]; !seen {
			racks[b.Rack] = len(racks)
		}
		b.index, b.rack = i, racks[b.Rack]
		b.room, b.spaceKnown = b.Broker.room(l.goals.MaxDiskPercent)
		for _, d := range b.Disks {
			b.slack += d.room(l.goals.MaxDiskPercent)
			if d.room(l.goals.MaxDiskPercent) == b.room {
				limit := d.limit(l.goals.MaxDiskPercent)
				b.margin = min(limit/marginDivisor, d.limit(100)-limit)
				b.capacity = d.Capacity
			}
		}
		b.diskRoom = b.room
		b.room *= b.volumes()
		for _, d := range b.Lookalikes {
			b.slack += max(d.room(l.goals.MaxDiskPercent), 0)
		}
		b.ample, b.initialSlack = b.ampleRoom(l.goals.MaxDiskPercent), b.slack
		if b.isOpen() {
			l.open = append(l.open, b)
		}
	}
}

// place counts a partition where it will be after its reassignment, if it has one.
func (l *layout) place(p *part) {
	p.origin = p.storage[1][:0]
	for _, id := range p.Replicas {
		b := l.byID[id]
		if slices.Contains(p.Removing, id) {
			b.slack += p.Size
			continue
		}
		if slices.Contains(p.Adding, id) {
			b.room, b.slack = b.room-p.bytesLeft(id), b.slack-p.bytesLeft(id)
		}
		if len(p.origin) == 0 {
			b.Leaders++
		}
		b.Replicas, b.Bytes = b.Replicas+1, b.Bytes+p.Size
		p.origin = append(p.origin, b)
	}
	p.at = append(p.storage[0][:0], p.origin...)
}

func (t *topic) count(b *broker) (n int) {
	if t.counts != nil {
		return int(t.counts[b.index])
	}
	for _, p := range t.parts {
		if p.isOn(b) {
			n++
		}
	}
	return n
}

func (t *topic) ledBy(b *broker) (n int) {
	if t.leaders != nil {
		return int(t.leaders[b.index])
	}
	for _, p := range t.parts {
		if len(p.at) > 0 && p.at[0] == b {
			n++
		}
	}
	return n
}

func leadersOf(b *broker) int { return b.Leaders }

// spread returns the greatest difference of a count between two open brokers.
func (l *layout) spread(count func(*broker) int) int {
	least, most := math.MaxInt, 0
	for _, b := range l.open {
		n := count(b)
		least, most = min(least, n), max(most, n)
	}
	return max(most-least, 0)
}

func (p *part) isLostOn(b *broker) bool  { return b.FailedDisk && p.isLost(&b.Broker) }
func (p *part) mustLeave(b *broker) bool { return b.Drain || p.isLostOn(b) }

func (p *part) isOn(b *broker) bool  { return slices.Contains(p.at, b) }
func (p *part) wasOn(b *broker) bool { return slices.Contains(p.origin, b) }

// copies reports whether the plan gives the partition a new replica.
func (p *part) copies() bool {
	return slices.ContainsFunc(p.at, func(b *broker) bool { return !p.wasOn(b) })
}

// rackGain is the change in the partition's number of racks if a replica goes from one broker to another.
// If it leaves a known rack, a replica whose rack is unknown is assumed to be in the destination's.
func (p *part) rackGain(from, to *broker) int {
	lost, won := min(from.rack, 1), min(to.rack, 1)
	for _, b := range p.at {
		if b != from && b.rack == from.rack {
			lost = 0
		}
		assumedInDestination := b.rackUnknown && from.rack != 0 && from.rack != to.rack
		if b != from && (b.rack == to.rack || assumedInDestination) {
			won = 0
		}
	}
	return won - lost
}

// mayMove checks the rules that every step obeys. to is an open broker.
func (p *part) mayMove(from, to *broker) bool {
	return p.mayMoveIgnoringRacks(from, to) && p.rackGain(from, to) >= 0
}

func (p *part) mayMoveIgnoringRacks(from, to *broker) bool {
	if p.drainOnly && p.wasOn(from) && !p.mustLeave(from) {
		return false
	}
	return p.isOn(from) && !p.isOn(to) && !p.isLostOn(to) && p.fits(from, to)
}

// move replaces one replica. The new one takes its position, and so its preference as leader.
func (p *part) move(from, to *broker, reason Reason) {
	if p.wasOn(from) && !p.wasOn(to) { // Otherwise it only redirects a copy that has its reason already.
		p.reason |= reason
	}
	if !p.wasOn(to) && !p.leavesMargin(to, 0) {
		p.overLimit = true
	}
	position := slices.Index(p.at, from)
	p.at[position] = to
	p.account(from, position, -1)
	p.account(to, position, 1)
}

func (p *part) account(b *broker, position, sign int) {
	bytes := int64(sign) * p.Size
	b.Replicas, b.Bytes = b.Replicas+sign, b.Bytes+bytes
	if !p.isLostOn(b) {
		b.slack -= bytes
	}
	if !p.wasOn(b) {
		b.room -= bytes
		b.largestCopy = max(b.largestCopy, bytes)
	}
	if p.topic.heavy {
		b.heavy += sign
	}
	if position == 0 {
		p.accountLeader(b, sign)
	}
	if p.topic.counts != nil {
		p.topic.counts[b.index] += int32(sign)
	}
}

func (p *part) accountLeader(b *broker, sign int) {
	b.Leaders += sign
	if p.topic.leaders != nil {
		p.topic.leaders[b.index] += int32(sign)
	}
}

// byBroker lists the movable partitions among parts by the index of each broker that holds them.
func (l *layout) byBroker(parts []*part) [][]*part {
	held := make([][]*part, len(l.brokers))
	for _, p := range parts {
		if p.movable {
			for _, b := range p.at {
				held[b.index] = append(held[b.index], p)
			}
		}
	}
	return held
}

// largestFirst returns the partitions by falling size.
func largestFirst(parts []*part) []*part {
	sorted := slices.Clone(parts)
	slices.SortFunc(sorted, func(a, b *part) int { return cmp.Compare(b.Size, a.Size) })
	return sorted
}
