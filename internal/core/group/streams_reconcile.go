package group

import (
	"slices"

	"github.com/kalda/kalda/internal/core/streams"
)

// reconcile returns m after its next step towards the target assignment, or m itself if it can take none.
// owned is what the member says that it has, or nil if it does not say.
//
// A member first revokes what the target lacks, and only then gets the target's epoch and new tasks.
func (s *streamsGroup) reconcile(m *streamsMember, owned streams.Assignment) *streamsMember {
	stillOwns := func(tasks streams.Assignment) bool {
		return len(tasks) > 0 && (owned == nil || tasks.Overlaps(owned))
	}
	if m.state == streamsStable && m.epoch == s.assignment.Epoch ||
		m.state == streamsUnrevoked && stillOwns(m.revoking) {
		return m
	}
	n, target := *m, s.target[m.id]
	n.previous = m.epoch
	if n.assigned, n.revoking = m.assigned.Split(target); stillOwns(n.revoking) {
		if n.state = streamsUnrevoked; m.state == streamsUnrevoked {
			n.epoch = min(m.epoch+1, s.assignment.Epoch) // It has completed one revocation.
		}
		return &n
	}
	n.epoch, n.state = s.assignment.Epoch, streamsStable
	n.assigned, n.revoking, n.assignedIn = nil, nil, map[streams.Task]int32{}
	for _, r := range target {
		since, kept := m.assignedIn[r.Task], m.assigned.Has(r)
		if !kept && s.isUnreleased(m, r) {
			n.state = streamsUnreleased
			continue
		}
		if !kept {
			since = n.epoch
		}
		if n.assigned = append(n.assigned, r); r.Role == streams.Active {
			n.assignedIn[r.Task] = since
		}
	}
	if n.epoch == m.epoch && n.state == m.state && slices.Equal(n.assigned, m.assigned) {
		return m
	}
	return &n
}

// isUnreleased reports whether m must wait for another member before it gets r. A task is active on one
// member at most, and a process has it in one role at most, because its threads share the state directory.
func (s *streamsGroup) isUnreleased(m *streamsMember, r streams.Replica) bool {
	return slices.ContainsFunc(s.holders[r.Task], func(h holder) bool {
		bothActive := h.role == streams.Active && r.Role == streams.Active
		return h.member != m.id && (h.process == m.ProcessID || bothActive)
	})
}
