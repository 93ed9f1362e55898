package group

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
)

func classicJoin() *Join {
	return &Join{
		Group: "g", ClientID: "c", SessionTimeout: 45 * time.Second, RebalanceTimeout: 5 * time.Minute,
		ProtocolType: consumerType, Protocols: []Protocol{{Name: "range", Metadata: []byte{
			0, 0, 0, 0, 0, 1, 0, 2, 't', '0', 0xff, 0xff, 0xff, 0xff,
		}}},
	}
}

// stepAndRollBack handles the inputs, with references from 1 on, as one batch that the log refuses.
func (s *scaleHarness) stepAndRollBack(ins ...Input) []Reply {
	mark := s.core.Mark()
	for i, in := range ins {
		s.core.Step(s.now, Ref(i+1), in)
	}
	s.core.Rollback(s.now, mark)
	return s.core.Drain().Replies
}

// wait advances the time, and returns the replies that timers produced.
func (s *scaleHarness) wait(d time.Duration) []Reply {
	for end := s.now.Add(d); s.now.Before(end); {
		s.now = s.now.Add(time.Second)
		s.core.Tick(s.now)
	}
	s.core.DiscardUndoLog()
	return s.core.Drain().Replies
}

func TestARefusedDeletionLetsUnusedMemberIDsExpire(t *testing.T) {
	s, first := newScaleHarness(1, 1), classicJoin()
	first.RequireKnownMemberID = true
	s.step(s.commitAll("g"))
	s.step(first) // Its client never returns.
	s.stepAndRollBack(&Delete{Group: "g"})
	s.wait(time.Hour)
	s.step(classicJoin())
	joined := s.wait(10 * time.Second)[0].Out.(*Joined)
	s.step(&Sync{Group: "g", Member: joined.Member, Generation: joined.Generation})
	again := classicJoin()
	again.Member = joined.Member
	if s.step(again) == nil && len(s.wait(4*time.Minute)) == 0 {
		t.Error("the only member has waited 4 minutes for its rebalance")
	}
}

func TestARefusedFirstCommitAnswersAParkedJoin(t *testing.T) {
	s, join := newScaleHarness(1, 1), classicJoin()
	join.Instance = new("i")
	if replies := append(s.stepAndRollBack(s.commitAll("g"), join), s.wait(time.Hour)...); len(replies) != 2 {
		t.Errorf("%d of 2 requests are answered after an hour", len(replies))
	}
}

func TestARefusedUpgradeKeepsTheInitialDelay(t *testing.T) {
	s, join := newScaleHarness(1, 1), classicJoin()
	join.RequireKnownMemberID = true
	join.Member = s.step(join).(*Joined).Member
	s.step(join)
	s.stepAndRollBack(&ConsumerHeartbeat{Group: "g", Member: "m", Topics: s.topics, Owned: []Partition{}, Image: s.image})
	s.step(join)
	if replies := s.wait(30 * time.Second); len(replies) != 1 || replies[0].Out.(*Joined).Code != kerr.None {
		t.Errorf("after 30 seconds the replies are %v", replies)
	}
}
