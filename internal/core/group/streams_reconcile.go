package group

import (
	"slices"

	"github.com/kalda/kalda/internal/core/streams"
)

// reconcile returns m after its next step towards the target assignment, or m itself if it can take none.
// owned holds the tasks that the request reports, and is nil if it omits them.
//
// A member first revokes what the target lacks, and only then gets the target's epoch and new tasks. A task
// that only changes its role never leaves the member's assignment, because the client would drop its state.
func (s *streamsGroup) reconcile(m *streamsMember, owned streams.Assignment) *streamsMember {
	if m.state == streamsStable && m.epoch == s.assignment.Epoch ||
		m.state == streamsUnrevoked && !m.hasRevoked(owned) {
		return m
	}
	next := *m
	next.previousEpoch = m.epoch
	if next.assigned, next.revoking = s.planRevocation(m); !next.hasRevoked(owned) {
		if next.state = streamsUnrevoked; m.state == streamsUnrevoked {
			next.epoch = min(m.epoch+1, s.assignment.Epoch) // It has completed one revocation.
		}
		return &next
	}
	next.epoch, next.revoking = s.assignment.Epoch, nil
	s.grantReleased(&next)
	if next.epoch == m.epoch && next.state == m.state && slices.Equal(next.assigned, m.assigned) {
		return m
	}
	return &next
}

// hasRevoked reports whether a member that reports these owned tasks has revoked all of m.revoking.
func (m *streamsMember) hasRevoked(owned streams.Assignment) bool {
	return !slices.ContainsFunc(m.revoking, func(r streams.Replica) bool {
		_, ownsTask := owned.Find(r.Task)
		_, keepsTask := m.assigned.Find(r.Task)
		return owned == nil || owned.Has(r) || ownsTask && !keepsTask
	})
}

// planRevocation divides a member's tasks into those that it keeps and those that it must revoke. An active
// task that becomes a standby gets that role at once, and the old role must be revoked. A standby stays until
// grantReleased replaces it.
func (s *streamsGroup) planRevocation(m *streamsMember) (kept, revoking streams.Assignment) {
	for _, r := range m.assigned {
		next, wanted := s.target[m.id].Find(r.Task)
		if wanted && (next == r || r.Role != streams.Active) {
			kept = append(kept, r)
			continue
		}
		if revoking = append(revoking, r); wanted && !s.isUnreleased(m, next) {
			kept = append(kept, next)
		}
	}
	return streams.NewAssignment(kept), revoking
}

// grantReleased gives m the tasks of its target that no other member has yet to revoke. New active tasks get
// m's epoch as their assignment epoch.
func (s *streamsGroup) grantReleased(m *streamsMember) {
	var assigned streams.Assignment
	assignedIn := map[streams.Task]int32{}
	m.state = streamsStable
	for _, r := range s.target[m.id] {
		since := m.epoch
		switch held, holds := m.assigned.Find(r.Task); {
		case holds && held == r:
			since = m.assignedIn[r.Task]
		case s.isUnreleased(m, r):
			if m.state, r = streamsUnreleased, held; !holds {
				continue
			}
		}
		if assigned = append(assigned, r); r.Role == streams.Active {
			assignedIn[r.Task] = since
		}
	}
	m.assigned, m.assignedIn = streams.NewAssignment(assigned), assignedIn
}

// isUnreleased reports whether m must wait for another member before it gets r. A task is active on one
// member at most, and on one member of a process at most, because its threads share the state directory.
func (s *streamsGroup) isUnreleased(m *streamsMember, r streams.Replica) bool {
	return slices.ContainsFunc(s.holders[r.Task], func(h taskHolder) bool {
		bothActive := h.role == streams.Active && r.Role == streams.Active
		return h.member != m.id && (h.process == m.ProcessID || bothActive)
	})
}
