package partition

import "github.com/kalda/kalda/internal/core/meta"

// DeferRole records the arguments of a SetRole that is postponed because the directory does not respond. It
// does not take mu. If the new role ends the current leadership, Roles.LeadershipEnded is true from now on.
func (p *Partition) DeferRole(state *meta.Partition, active bool) {
	p.Roles.setDeferred(&Role{Partition: state, Leading: active && state.Leader == p.env.NodeID})
	p.Fetches.resumeConsumers()
}

// EndEpochsBefore records that another broker leads in the given epoch, before that change is applied. It
// does not take mu.
func (p *Partition) EndEpochsBefore(leaderEpoch int32) {
	p.Roles.endEpochsBefore(leaderEpoch)
	if p.Roles.LeadershipEnded() {
		p.Fetches.resumeConsumers()
	}
}
