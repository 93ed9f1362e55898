package meta

import "slices"

// PreferredLeader returns the partition's first replica.
func (p *Partition) PreferredLeader() NodeID {
	if len(p.Replicas) == 0 {
		return NoNode
	}
	return p.Replicas[0]
}

// ElectPreferredLeaders plans at most limit elections that return partitions to their preferred leaders.
func (p *Planner) ElectPreferredLeaders(limit int) [][]byte {
	return p.planElections(limit, func(t *Topic, index int32) *changeBuilder {
		part := t.Partitions[index]
		if part.Leader == NoNode || part.Leader == part.PreferredLeader() || !p.isActive(part.PreferredLeader()) {
			return nil
		}
		if slices.Contains(p.Unreachable, part.PreferredLeader()) {
			return nil
		}
		c := p.newChange(t, index)
		c.election = electPreferred
		return c
	})
}

// ElectOfflineLeaders plans at most limit elections for partitions without a leader. An election is unclean
// only where the topic allows that. A clean election is possible here if a controller failed while it was
// unfencing a broker.
func (p *Planner) ElectOfflineLeaders(limit int) [][]byte {
	return p.planElections(limit, func(t *Topic, index int32) *changeBuilder {
		if t.Partitions[index].Leader != NoNode {
			return nil
		}
		return p.newChange(t, index)
	})
}

func (p *Planner) planElections(limit int, plan func(t *Topic, index int32) *changeBuilder) [][]byte {
	o := p.newOutput()
	for t := range p.Image.Topics() {
		for n := range t.Partitions {
			if len(o.recs) == limit {
				return o.recs
			}
			if c := plan(t, int32(n)); c != nil {
				c.addTo(o)
			}
		}
	}
	return o.recs
}
