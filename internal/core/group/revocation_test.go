package group

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
)

func TestEachRevocationOfPartitionsHasItsOwnDeadline(t *testing.T) {
	for _, cause := range []string{"a third member", "a smaller subscription"} {
		s := newScaleHarness(2, 6)
		heartbeat := func(member string, epoch int32, owned []Partition) *ConsumerHeartbeatReply {
			return s.step(&ConsumerHeartbeat{
				Group: "g", Member: member, Epoch: epoch, Topics: s.topics, Image: s.image,
				Owned: append([]Partition{}, owned...), RebalanceTimeout: 10 * time.Second,
			}).(*ConsumerHeartbeatReply)
		}
		wait := func() {
			s.now = s.now.Add(7 * time.Second)
			s.core.Tick(s.now)
		}
		joined := heartbeat("A", 0, nil)
		wait()
		heartbeat("B", 0, nil)
		first := heartbeat("A", joined.Epoch, joined.Assignment)
		wait()
		if cause == "a third member" {
			heartbeat("C", 0, nil)
		} else {
			s.topics = s.topics[1:]
		}
		for i, want := range []kerr.Code{kerr.None, kerr.None, kerr.UnknownMemberID} {
			if got := heartbeat("A", first.Epoch, first.Assignment).Code; got != want {
				t.Errorf("%d s after %s: %v, want %v", 7*i, cause, got, want)
			}
			wait()
		}
	}
}

func TestEachRevocationOfTasksHasItsOwnDeadline(t *testing.T) {
	a := newStreamsApp(t)
	a.setTopics(map[string]int32{"in": 6, "log": 6}, 0)
	slow := &streamThread{id: "a", process: "a"}
	a.settle(slow)
	for _, id := range []string{"b", "c"} {
		a.settle(&streamThread{id: id, process: id})
		slow.receive(t, a.send(slow.heartbeat()))
		a.now = a.now.Add(20 * time.Second)
		slow.owned = slow.assigned
	}
	if out := a.send(slow.heartbeat()); out.Code != kerr.None || len(slow.owned) != 2 {
		t.Errorf("%v, with the tasks %v", out.Code, slow.owned)
	}
}
