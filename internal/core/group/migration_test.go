package group

import (
	"strings"
	"testing"
)

func TestAFailedDowngradeAnswersTheJoinsThatWaitInTheClassicGroup(t *testing.T) {
	w := newHarness(Defaults())
	w.run(t, "topics a=3", "consumer-heartbeat C g join topics=a",
		"join A g client=a v=3 protocols=range:a", "join B g client=b v=3 protocols=range:a")
	mark := w.core.Mark()
	for _, line := range []string{"consumer-heartbeat C g epoch=-1", "join Waiting g member=a#1 protocols=range:a"} {
		p := parseCommand(line)
		w.labels = append(w.labels, p.args[1])
		w.core.Step(w.now, Ref(len(w.labels)-1), w.input(t, &p))
	}
	w.drain(true, mark)
	if !strings.Contains(w.out.String(), "Waiting: COORDINATOR_NOT_AVAILABLE") {
		t.Fatalf("the join was not answered:\n%s", &w.out)
	}
}

func TestAFailedUpgradeLeavesNoPendingMemberBehind(t *testing.T) {
	w := newHarness(Defaults())
	w.run(t, "topics a=3", "join A g client=a v=3 session=5m protocols=range:a", "wait 5s",
		"sync A g member=a#1 gen=1", "join B g client=b protocols=range:a", "fail consumer-heartbeat C g join topics=a",
		"wait 1m", "join A g member=a#1 protocols=range:a")
	if g := w.core.group("g"); g.generation != 2 {
		t.Fatalf("the rebalance waits for %d pending members:\n%s", len(g.pendingMembers), &w.out)
	}
}
