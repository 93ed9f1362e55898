//go:build long

package replica_test

import "testing"

func TestSearch_HandOverLosesNothing(t *testing.T) {
	for _, mode := range []searchMode{withELR, withoutELR, withZooKeeper} {
		s := handOverSearch{records: 2, requests: 1}
		if *fullSearch {
			s.records, s.requests = 2, 2
		}
		if history := s.run(mode); history != "" || s.handOvers == 0 {
			t.Fatalf("%s: %d states after a hand-over\n%s", mode, s.handOvers, history)
		}
		t.Logf("%s: %d states, %d after a hand-over", mode, len(s.seen), s.handOvers)
	}
}
