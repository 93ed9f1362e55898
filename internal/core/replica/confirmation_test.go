package replica

import (
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
)

func TestOnlyAFetchSentAfterTheRoundBeganConfirmsIt(t *testing.T) {
	l := lead(t, 1, 2, 3)
	fetchOn := func(connection int64, id meta.NodeID) {
		l.OnFetch(&l.v, FollowerFetch{Replica: id, BrokerEpoch: NoBrokerEpoch, Connection: connection, LogEnd: 10})
	}
	want := func(step string, confirmed Round, owedBy2 bool) {
		t.Helper()
		if got, owes := l.ConfirmedRound(), l.OwesConfirmation(2); got != confirmed || owes != owedBy2 {
			t.Fatalf("%s: round %d is confirmed, and follower 2 owes one: %t", step, got, owes)
		}
	}
	fetchOn(20, 2)
	first := l.BeginRound()
	fetchOn(30, 3)
	fetchOn(30, 3)
	fetchOn(20, 2)
	want("a fetch that may have been on its way", 0, true)
	fetchOn(21, 2)
	want("a fetch that may have waited on another connection", 0, true)
	fetchOn(21, 2)
	want("a fetch that follows an answer", first, false)

	second := l.BeginRound()
	fetchOn(21, 2)
	fetchOn(21, 2)
	want("a silent member of the ISR", first, false)
	l.Update(l.v.Now, stateWith(8, 1, 2))
	want("a silent replica outside it", second, false)
}
