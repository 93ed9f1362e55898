//go:build long

package replica_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/replica"
)

func TestSearch_RecordsSinceAnUncleanElectionSurvive(t *testing.T) {
	searches := []search{
		{mode: withELR, minISR: 1, records: 3, epochs: 2},
		{mode: withELR, minISR: 2, records: 2, epochs: 2, synced: replica.DoubtSynced},
	}
	if *fullSearch {
		searches = append(searches,
			search{mode: withoutELR, minISR: 1, records: 3, epochs: 3},
			search{mode: withZooKeeper, minISR: 1, records: 3, epochs: 2})
	}
	for _, s := range searches {
		s.unclean = true
		t.Run(fmt.Sprintf("%s/min %d/synced %d", s.mode, s.minISR, s.synced), func(t *testing.T) {
			if history := s.run(); history != "" {
				t.Fatal("\n" + history)
			}
			afterALoss := 0
			for _, w := range s.queue {
				if w.lost.shared(w.committed) < min(w.lost.end(), w.committed.end()) {
					afterALoss++
				}
			}
			if afterALoss == 0 {
				t.Error("no record was committed in place of a lost one")
			}
			t.Logf("%d states, %d with a record in place of a lost one", len(s.queue), afterALoss)
		})
	}
}

// The comment on replica.Recovery names this limit.
func TestSearch_FindsTheLossOfAnInheritedRecord(t *testing.T) {
	s := search{mode: withoutELR, minISR: 1, records: 2, epochs: 3, unclean: true, protectInherited: true}
	history := s.run()
	if !strings.Contains(history, "leads without committed records") {
		t.Fatalf("%d states, and the search returned %q", len(s.queue), history)
	}
	t.Logf("%d states\n%s", len(s.queue), history)
}
