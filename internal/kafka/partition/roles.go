package partition

import "sync/atomic"

// Roles holds a replica's current role, and what is already known about the next one. A change of role needs
// the partition's mu, which a write to a stalled log directory can hold for long. So all fields are atomic,
// and only current and memberBehind need mu to change.
//
// Invariant: a leadership that the controller has ended counts as ended as soon as this broker learns of
// that, even while current still says that the replica leads.
type Roles struct {
	// current is the role that the replica acts in. It is never nil.
	current atomic.Pointer[Role]
	// deferred is the newest role that waits for a stalled directory, or nil.
	deferred atomic.Pointer[Role]
	// endedBefore is the latest leader epoch in which another broker is known to lead. It only rises.
	endedBefore atomic.Int32
	// memberBehind is the result of replica.Leader.HasMemberBehind at the leader's last check of its ISR.
	memberBehind atomic.Bool
}

func (s *Roles) get() *Role { return s.current.Load() }

func (s *Roles) set(r *Role) { s.current.Store(r) }

func (s *Roles) setDeferred(r *Role) { s.deferred.Store(r) }

// Deferred returns the role of the last Partition.DeferRole, which is postponed because the log directory has
// stalled, or nil. Only its state and Leading are set.
func (s *Roles) Deferred() *Role { return s.deferred.Load() }

// ClearDeferred is called when the deferred role has been set.
func (s *Roles) ClearDeferred() { s.deferred.Store(nil) }

// endEpochsBefore records that another broker leads in the given epoch.
func (s *Roles) endEpochsBefore(leaderEpoch int32) {
	for known := s.endedBefore.Load(); known < leaderEpoch; known = s.endedBefore.Load() {
		s.endedBefore.CompareAndSwap(known, leaderEpoch)
	}
}

// LeadershipEnded reports whether the current role still says that this replica leads, although the
// controller has ended that leadership. That happens while a stalled log directory postpones the change of
// role; see Partition.DeferRole and Partition.EndEpochsBefore.
func (s *Roles) LeadershipEnded() bool {
	next := s.Deferred()
	r := s.get()
	// If the new role skips an epoch, another broker may have led in it.
	deferredRoleEndsIt := next != nil && (!next.Leading || next.LeaderEpoch > r.LeaderEpoch+1)
	return r.Leading && (deferredRoleEndsIt || r.LeaderEpoch < s.endedBefore.Load())
}

func (s *Roles) setMemberBehind(behind bool) { s.memberBehind.Store(behind) }

// CurrentAndISRMemberBehind returns the role, and the result of replica.Leader.HasMemberBehind while that
// role was current.
func (s *Roles) CurrentAndISRMemberBehind() (*Role, bool) {
	for {
		if r, behind := s.get(), s.memberBehind.Load(); s.get() == r {
			return r, behind && r.Leading
		}
	}
}
