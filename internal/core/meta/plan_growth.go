package meta

import (
	"cmp"
	"slices"
)

// GrowReplicas proposes reassignments that raise a topic's partitions toward factor replicas, as far as there
// are active brokers. It only adds replicas, and leaves partitions that are offline or being reassigned. New
// replicas go to the racks that the partition uses least, then to the brokers that the topic uses least. The
// preferred leaders are spread too.
func (i *Image) GrowReplicas(t *Topic, factor int) []Assignment {
	var usable []NodeID
	for b := range i.Brokers() {
		if b.Active() && !b.allCordoned() {
			usable = append(usable, b.ID)
		}
	}
	load, preferred := map[NodeID]int{}, map[NodeID]int{}
	for _, part := range t.Partitions {
		for _, id := range part.Replicas {
			load[id]++
		}
	}
	var out []Assignment
	for n, part := range t.Partitions {
		spare := without(usable, part.Replicas...)
		if len(part.Replicas) >= factor || len(spare) == 0 || part.Reassigning() || part.Leader == NoNode {
			preferred[part.PreferredLeader()]++
			continue
		}
		replicas := slices.Clone(part.Replicas)
		for len(replicas) < factor && len(spare) > 0 {
			best := slices.MinFunc(spare, func(a, b NodeID) int {
				return cmp.Or(i.countInRack(replicas, a)-i.countInRack(replicas, b), load[a]-load[b])
			})
			replicas, spare = append(replicas, best), without(spare, best)
			load[best]++
		}
		slices.SortStableFunc(replicas, func(a, b NodeID) int { return preferred[a] - preferred[b] })
		preferred[replicas[0]]++
		out = append(out, Assignment{Partition: int32(n), Replicas: replicas})
	}
	return out
}

// countInRack counts the replicas that share a rack with a registered broker.
func (i *Image) countInRack(replicas []NodeID, broker NodeID) int {
	rack, count := i.Broker(broker).Rack, 0
	for _, id := range replicas {
		if b := i.Broker(id); b != nil && b.Rack == rack {
			count++
		}
	}
	return count
}
