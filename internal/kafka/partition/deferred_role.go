package partition

import "github.com/kalda/kalda/internal/core/meta"

// DeferRole records the arguments of a SetRole that is postponed because the directory does not respond. It
// does not take mu. If the new role ends the current leadership, LeadershipEnded is true from now on.
func (p *Partition) DeferRole(state *meta.Partition, active bool) {
	p.deferredRole.Store(&Role{Partition: state, Leading: active && state.Leader == p.env.NodeID})
	p.Fetches.resumeConsumers()
}

// ClearDeferredRole is called when the role of the last DeferRole has been set.
func (p *Partition) ClearDeferredRole() { p.deferredRole.Store(nil) }

// DeferredRole returns the role of the last DeferRole, which is postponed because the log directory has
// stalled, or nil. Only its state and Leading are set.
func (p *Partition) DeferredRole() *Role { return p.deferredRole.Load() }

// EndEpochsBefore records that another broker leads in the given epoch, before that change is applied. It
// does not take mu.
func (p *Partition) EndEpochsBefore(leaderEpoch int32) {
	for known := p.endedBefore.Load(); known < leaderEpoch; known = p.endedBefore.Load() {
		p.endedBefore.CompareAndSwap(known, leaderEpoch)
	}
	if p.LeadershipEnded() {
		p.Fetches.resumeConsumers()
	}
}

// LeadershipEnded reports whether Role still says that this replica leads, although the controller has ended
// that leadership. That happens while a stalled log directory postpones the change of role; see DeferRole
// and EndEpochsBefore.
func (p *Partition) LeadershipEnded() bool {
	next := p.DeferredRole()
	r := p.Role()
	// If the new role skips an epoch, another broker may have led in it.
	deferredRoleEndsIt := next != nil && (!next.Leading || next.LeaderEpoch > r.LeaderEpoch+1)
	return r.Leading && (deferredRoleEndsIt || r.LeaderEpoch < p.endedBefore.Load())
}
