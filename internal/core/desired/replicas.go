package desired

import (
	"cmp"
	"fmt"
	"slices"
)

// Move is the reassignment of one partition.
type Move struct {
	Partition int32
	Replicas  []int32
}

// Placer chooses the replicas that partitions gain or lose. It spreads the replicas of all the topics that it
// is given, and knows no others: a caller may not be able to see them.
type Placer struct {
	open     []Broker // those that take replicas
	cordoned map[int32]bool
	racks    map[int32]string // of each running broker
	load     map[int32]int    // the number of replicas on each broker
}

// NewPlacer returns a Placer for the running brokers.
func NewPlacer(brokers []Broker) *Placer {
	p := &Placer{cordoned: map[int32]bool{}, racks: map[int32]string{}, load: map[int32]int{}}
	for _, b := range brokers {
		p.racks[b.ID], p.cordoned[b.ID] = b.Rack, b.IsCordoned
		if !b.IsCordoned {
			p.open = append(p.open, b)
		}
	}
	return p
}

// Moves returns the reassignments that give each partition the wanted number of replicas. A move only adds or
// only drops replicas, and it keeps the leader, so no record loses its last copy.
func (p *Placer) Moves(topic *LiveTopic, wanted int) (moves []Move, _ error) {
	if wanted > len(p.open) {
		return nil, fmt.Errorf("%d replicas need as many running brokers that are not cordoned, and the cluster has %d", wanted, len(p.open))
	}
	for _, part := range topic.Partitions {
		for _, id := range part.Replicas {
			p.load[id]++
		}
	}
	for number, part := range topic.Partitions {
		switch {
		case len(part.Replicas) == wanted:
			continue
		case part.IsMoving:
			return nil, fmt.Errorf("partition %d is being reassigned; change the replicas when that has ended", number)
		case !slices.Contains(part.Replicas, part.Leader):
			return nil, fmt.Errorf("partition %d has no leader; change the replicas when it has one", number)
		}
		replicas := slices.Clone(part.Replicas)
		for len(replicas) < wanted {
			replicas = p.add(replicas)
		}
		for len(replicas) > wanted {
			replicas = p.drop(replicas, part)
		}
		if slices.ContainsFunc(replicas, func(id int32) bool { return p.cordoned[id] }) {
			return nil, fmt.Errorf("partition %d has a replica on a cordoned broker, which must move first", number)
		}
		moves = append(moves, Move{Partition: int32(number), Replicas: replicas})
	}
	return moves, nil
}

// add chooses a broker in the rack with the fewest of the partition's replicas, and then the emptiest one.
func (p *Placer) add(replicas []int32) []int32 {
	hasReplica := func(b Broker) bool { return slices.Contains(replicas, b.ID) }
	free := slices.DeleteFunc(slices.Clone(p.open), hasReplica)
	best := slices.MinFunc(free, func(a, b Broker) int {
		return cmp.Or(p.inRack(replicas, a.Rack)-p.inRack(replicas, b.Rack), p.load[a.ID]-p.load[b.ID],
			cmp.Compare(a.ID, b.ID))
	})
	p.load[best.ID]++
	return append(replicas, best.ID)
}

// drop removes the replica that is needed least. Among equals, it is the one on the fullest broker.
func (p *Placer) drop(replicas []int32, part Partition) []int32 {
	need := func(id int32) int {
		rack, isRunning := p.racks[id]
		switch {
		case id == part.Leader:
			return 4
		case !isRunning || p.cordoned[id] || !slices.Contains(part.InSync, id):
			return 0
		case rack != "" && p.inRack(replicas, rack) == 1:
			return 3
		case id == replicas[0]: // the preferred leader
			return 2
		}
		return 1
	}
	least := slices.MinFunc(replicas, func(a, b int32) int {
		return cmp.Or(need(a)-need(b), p.load[b]-p.load[a])
	})
	p.load[least]--
	return slices.DeleteFunc(replicas, func(id int32) bool { return id == least })
}

func (p *Placer) inRack(replicas []int32, rack string) (n int) {
	for _, id := range replicas {
		if rack != "" && p.racks[id] == rack {
			n++
		}
	}
	return n
}
