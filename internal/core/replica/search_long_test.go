//go:build long

package replica_test

import (
	"flag"
	"fmt"
	"testing"

	"github.com/kalda/kalda/internal/core/replica"
)

// The search visits every state of one partition with three replicas, within a number of records and of leader
// epochs. Any broker may stop at any moment, any number of times, and return after a clean stop, a kill, a
// power loss that keeps any prefix of its log, or with a new disk. meta.Planner, replica.Leader,
// replica.Recovery and replica.Doubt make the decisions.
//
// It leaves out retention, any unclean election but the first, and delays of metadata and of requests: a
// running broker knows the controller's state at once. The simulator and the fault explorer cover those.

var fullSearch = flag.Bool("search.full", false, "search 3 records and 4 leader epochs, which takes minutes")

func TestSearch_CommittedRecordsSurvive(t *testing.T) {
	searches := []search{
		{mode: withELR, minISR: 2, records: 2, epochs: 3},
		{mode: withELR, minISR: 1, records: 2, epochs: 2},
		{mode: withoutELR, minISR: 2, records: 2, epochs: 3},
		{mode: withoutELR, minISR: 1, records: 2, epochs: 2},
		{mode: withZooKeeper, minISR: 2, records: 2, epochs: 1},
		{mode: withZooKeeper, minISR: 1, records: 1, epochs: 2},
		{mode: apacheWithoutELR, minISR: 2, records: 2, epochs: 2},
		{mode: apacheZooKeeper, minISR: 2, records: 2, epochs: 1},
		{mode: withELR, minISR: 2, records: 1, epochs: 2, operator: true},
		{mode: withELR, minISR: 2, records: 2, epochs: 2, synced: replica.DoubtSynced},
		{mode: withoutELR, minISR: 1, records: 2, epochs: 2, synced: replica.DoubtTorn},
		{mode: withZooKeeper, minISR: 2, records: 1, epochs: 2, synced: replica.DoubtTorn},
	}
	for _, s := range searches {
		if *fullSearch {
			s.records, s.epochs = 3, 4
		}
		t.Run(fmt.Sprintf("%s/min %d/operator %t/synced %d", s.mode, s.minISR, s.operator, s.synced), func(t *testing.T) {
			if history := s.run(); history != "" {
				t.Fatal("\n" + history)
			}
			t.Logf("%d states, %d waits for an operator", len(s.queue), s.conflicts)
		})
	}
}
