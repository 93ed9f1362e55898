package meta

import "slices"

// MayFenceEarly reports whether fencing a broker loses no record even if the broker is in fact alive. That
// is not so while it is the last in-sync replica of a partition that may then elect a leader uncleanly.
func (p *Planner) MayFenceEarly(id NodeID) bool {
	for t := range p.Image.Topics() {
		for _, part := range t.Partitions {
			if len(part.ISR) == 1 && part.ISR[0] == id && len(part.Replicas) > 1 && p.allowsUncleanElection(t.Name) {
				return false
			}
		}
	}
	return true
}

// LeavesISROnlyTo reports whether removing broker id would leave an ISR whose members are all among others.
func (i *Image) LeavesISROnlyTo(id NodeID, others []NodeID) bool {
	remains := func(member NodeID) bool { return member != id && !slices.Contains(others, member) }
	for t := range i.Topics() {
		for _, part := range t.Partitions {
			if len(part.ISR) > 1 && slices.Contains(part.ISR, id) && !slices.ContainsFunc(part.ISR, remains) {
				return true
			}
		}
	}
	return false
}

// MayRegisterEarly reports whether a restarted broker should leave its ISRs before its old session has
// expired. It should not if a silent member would then remain a candidate for leader, in the ISR or the ELR,
// because the partition would have no leader for as long as that member stays down. A member that is neither
// running nor silent is also waiting to register.
//
// A broker without FeatureCatchUp is not kept as a candidate, because it may have lost records. Nor is one
// that returns without one of its log directories, because it could not lead the partitions that were there.
func (p *Planner) MayRegisterEarly(b *Broker, running, silent func(NodeID) bool) bool {
	missing := func(dir UUID) bool { return !b.dirOnline(dir) }
	if old := p.Image.Broker(b.ID); !b.catchesUpBeforeLeading() ||
		old != nil && slices.ContainsFunc(old.LogDirs, missing) {
		return true
	}
	for t := range p.Image.Topics() {
		candidates := 1 // This many of the last members to leave an ISR remain candidates.
		if p.elrEnabled() {
			candidates = p.minISR(t)
		}
		for _, part := range t.Partitions {
			if len(part.ISR) <= candidates || !slices.Contains(part.ISR, b.ID) ||
				slices.ContainsFunc(part.ISR, running) {
				continue
			}
			if heard := slices.DeleteFunc(without(part.ISR, b.ID), silent); len(heard) < candidates {
				return false
			}
		}
	}
	return true
}
