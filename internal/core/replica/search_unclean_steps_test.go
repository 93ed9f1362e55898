package replica_test

import (
	"fmt"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/batch"
)

// electUncleanly visits the winner of an unclean election that has heard no other replica, and has reported
// its recovery. Its log replaces the committed one.
func (s *search) electUncleanly(w world, m *metadata) {
	w = s.afterEvent(w, event{kind: electUnclean})
	winner := s.controller.states[w.metadata].state.Leader
	if winner == meta.NoNode || m.candidates.has(winner) {
		return
	}
	w = s.afterEvent(w, event{kind: alterISR, nodes: 1 << winner})
	w.uncleanEpoch, w.lost = w.epoch+1, w.committed
	w.committed = w.committed.prefix(w.committed.shared(w.nodes[winner].log))
	s.startLeading(w, winner)
}

// maxHighWatermark is the end of the records that a replica may take for committed. It may have missed the
// unclean election.
func (w world) maxHighWatermark(id meta.NodeID) batch.Offset {
	return max(w.committed.shared(w.nodes[id].log), w.lost.shared(w.nodes[id].log))
}

// inherited reports whether a record was written before the unclean election, and committed only after it.
func (w world) inherited(offset batch.Offset) bool {
	return w.committed[offset].epoch() < batch.Epoch(w.uncleanEpoch) && offset >= w.lost.shared(w.committed)
}

// checkEmptiedSources checks the next step of an elected replica if another one has deleted all its records and
// knows no epoch. The model has no log start, so the search does not go on from there.
func (s *search) checkEmptiedSources(w world, m *metadata) {
	leader := m.state.Leader
	for _, emptied := range nodeIDs {
		source := w.nodes[emptied].log
		if emptied == leader || w.maxHighWatermark(emptied) < source.end() {
			continue
		}
		lostNothing := w.nodes[leader].doubt < replica.DoubtTorn
		holdsOthers := w.committed.shared(w.nodes[leader].log) > w.committed.shared(source)
		third := 3 - leader - emptied
		var all [3]contact
		all[emptied].emptied = true
		for _, all[third] = range contacts(w, third) {
			action := s.plan(w, m, all).Action
			if action == replica.RecoveryLead {
				s.checkLeader(w, leader)
			} else if action == replica.RecoveryReset && lostNothing && holdsOthers {
				s.fail(fmt.Sprintf("node %d discards committed records that node %d never had", leader, emptied))
			}
		}
	}
}
