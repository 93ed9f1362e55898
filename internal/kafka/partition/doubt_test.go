package partition

import (
	"testing"

	"github.com/kalda/kalda/internal/core/replica"
)

// The leader's end says nothing about a log that may have diverged from the leader's.
func TestLeaderEndCountsOnlyAfterAFetchFromThatLeader(t *testing.T) {
	p := openReplica(t, ledBy(2, 1))
	log := p.Log()
	var d doubtState
	d.set(replica.DoubtLost, log)
	d.setLeaderEnd(1, 0, log)
	if d.get() != replica.DoubtLost {
		t.Fatalf("get() = %v before any fetch, want %v", d.get(), replica.DoubtLost)
	}
	first := d.afterFetch(1, p.Role(), log, Fetched{})
	second := d.afterFetch(1, p.Role(), log, Fetched{})
	if !first || second || !d.needsLeaderEnd(1) {
		t.Fatalf("afterFetch() = %t, then %t, and needsLeaderEnd() = %t; want true, false and true",
			first, second, d.needsLeaderEnd(1))
	}
	d.setLeaderEnd(2, 0, log)
	if d.get() != replica.DoubtLost {
		t.Fatalf("get() = %v after the end of another epoch's leader, want %v", d.get(), replica.DoubtLost)
	}
	d.setLeaderEnd(1, 0, log)
	if d.get() != replica.NoDoubt {
		t.Errorf("get() = %v at the leader's end, want %v", d.get(), replica.NoDoubt)
	}
}
