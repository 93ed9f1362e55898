//go:build long

package replica_test

import (
	"fmt"
	"testing"

	"github.com/kalda/kalda/internal/core/replica"
)

func TestSearch_AbsentReplicasHoldNothingMore(t *testing.T) {
	for _, s := range []search{
		{mode: withELR, minISR: 1, records: 2, epochs: 2},
		{mode: withELR, minISR: 2, records: 2, epochs: 2},
		{mode: withoutELR, minISR: 1, records: 2, epochs: 2},
		{mode: withZooKeeper, minISR: 1, records: 1, epochs: 2},
		{mode: withELR, minISR: 2, records: 1, epochs: 2, synced: replica.DoubtSynced},
	} {
		s.notesAbsences = true
		if *fullSearch {
			s.records, s.epochs = 2, 3
		}
		t.Run(fmt.Sprintf("%s/min %d/synced %d", s.mode, s.minISR, s.synced), func(t *testing.T) {
			if history := s.run(); history != "" {
				t.Fatal("\n" + history)
			}
			t.Logf("%d states", len(s.queue))
		})
	}
}
