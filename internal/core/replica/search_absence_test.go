package replica_test

import (
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
)

// modelAbsence is a note about an absent replica. Every node may use it, which covers those of followers.
type modelAbsence struct {
	noted bool
	bound modelLog // the leader's log at that time
}

// noteAbsence visits a leader that notes a replica outside the ISR as absent.
//
// A tail of that replica which has diverged from the leader's log was not committed, and its first fetch would
// truncate it. The note gives up that tail, so the model truncates it here.
func (s *search) noteAbsence(w world, m *metadata, id meta.NodeID) {
	n, leaderLog := &w.nodes[id], w.nodes[m.state.Leader].log
	n.log = n.log.prefix(n.log.shared(leaderLog))
	w.absences[id] = modelAbsence{true, leaderLog}
	if s.ignoreBound {
		w.absences[id].bound = modelLog{}
	}
	s.visit(w)
}

// endAbsence stands for replica.Membership.Confirms, which fails once a replica has returned.
func (s *search) endAbsence(w *world, id meta.NodeID) {
	if !s.ignoreReturn {
		w.absences[id] = modelAbsence{}
	}
}

func (w world) confirmedAbsences() (all []replica.Absence) {
	for id, a := range w.absences {
		if a.noted {
			all = append(all, replica.Absence{Replica: meta.NodeID(id), Bound: a.bound.position()})
		}
	}
	return all
}

func TestSearch_FindsFaultsInAbsences(t *testing.T) {
	for name, s := range map[string]search{
		"no replica outside the ISR is awaited": {ignoreBound: true},
		"a note outlasts the absence":           {ignoreReturn: true},
	} {
		s.mode, s.minISR, s.records, s.epochs, s.notesAbsences = withELR, 1, 1, 2, true
		if history := s.run(); !strings.Contains(history, "committed records") {
			t.Errorf("%s: %d states, and the search returned %q", name, len(s.queue), history)
		}
	}
}
