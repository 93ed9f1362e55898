package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
)

var t0 = time.Unix(1_700_000_000, 0)

func filled(n int) *Session {
	s := new(Session)
	for i := range n {
		s.Put(SessionPartition{Topic: "t", Partition: int32(i)})
	}
	return s
}

func order(s *Session) (list []int32) {
	for p := s.First(); p != nil; p = p.Next() {
		list = append(list, p.Partition)
	}
	return list
}

func TestSessions_EpochsAndErrors(t *testing.T) {
	c := NewSessions(0, 1, 1)
	s := filled(2)
	c.Add(t0, s, false, false)
	if s.ID() == 0 {
		t.Fatal("no session")
	}
	for _, step := range []struct {
		name   string
		epoch  int32
		byID   bool
		want   kerr.Code
		finish bool
	}{
		{"wrong epoch", 2, false, kerr.InvalidFetchSessionEpoch, false},
		{"by id though made by name", 1, true, kerr.FetchSessionTopicIDError, false},
		{"the first", 1, false, kerr.None, false},
		{"while the first is answered", 2, false, kerr.InvalidFetchSessionEpoch, true},
		{"the second", 2, false, kerr.None, true},
	} {
		got, code := c.Begin(t0, s.ID(), step.epoch, step.byID)
		if code != step.want || (got != nil) != (code == kerr.None) {
			t.Errorf("%s: %v, want %v", step.name, code, step.want)
		}
		if step.finish {
			c.End(s)
		}
	}
	if _, code := c.Begin(t0, s.ID()+1, 1, false); code != kerr.FetchSessionIDNotFound {
		t.Errorf("unknown id: %v", code)
	}
	s.Forget(PartitionKey{Topic: "t", Partition: 0})
	s.Forget(PartitionKey{Topic: "t", Partition: 1})
	c.End(s)
	if c.Len() != 0 {
		t.Error("an empty session is closed")
	}
}

func TestSession_SendsOnlyChanges(t *testing.T) {
	s := filled(3)
	first := s.First()
	for i, step := range []struct {
		a    PartitionAnswer
		want bool
	}{
		{PartitionAnswer{HighWatermark: 5}, true},
		{PartitionAnswer{HighWatermark: 5}, false},
		{PartitionAnswer{HighWatermark: 6}, true},
		{PartitionAnswer{HighWatermark: 6, LogStart: 2}, true},
		{PartitionAnswer{HighWatermark: 6, LogStart: 2, Failed: true}, true},
		{PartitionAnswer{HighWatermark: 6, LogStart: 2}, true},
		{PartitionAnswer{HighWatermark: 6, LogStart: 2, MustSend: true}, true},
		{PartitionAnswer{HighWatermark: 6, LogStart: 2}, false},
	} {
		if got := s.RecordAnswer(first, step.a); got != step.want {
			t.Errorf("step %d: told %v, want %v", i, got, step.want)
		}
	}
	s.RecordAnswer(first, PartitionAnswer{HighWatermark: 7, Data: true})
	if got := order(s); got[0] != 1 || got[2] != 0 {
		t.Errorf("order %v: the one with data goes last", got)
	}
}

func TestAFollowerIsToldTheHighWatermarkAgainInANewEpoch(t *testing.T) {
	s, answer := new(Session), PartitionAnswer{HighWatermark: 8}
	s.Put(SessionPartition{LeaderEpoch: 1})
	NewSessions(0, 1, 0).Add(t0, s, true, true)
	s.RecordAnswer(s.First(), answer)
	if s.Put(SessionPartition{LeaderEpoch: 1}); s.RecordAnswer(s.First(), answer) {
		t.Error("told again in the same epoch")
	}
	if s.Put(SessionPartition{LeaderEpoch: 2}); !s.RecordAnswer(s.First(), answer) {
		t.Error("not told in the new epoch")
	}
}

func TestSession_AResumedPartitionKeepsItsTurn(t *testing.T) {
	s := filled(4)
	first, second := s.First(), s.First().Next()
	s.Suspend(second)
	s.RecordAnswer(first, PartitionAnswer{Data: true})
	s.Resume(second)
	if got := order(s); !slices.Equal(got, []int32{1, 2, 3, 0}) {
		t.Errorf("the order is %v", got)
	}
}

func TestSessions_ARemovedSessionIsReturnedOnceNoRequestUsesIt(t *testing.T) {
	c := NewSessions(0, 1, 1)
	evicted, busy := filled(1), filled(1)
	c.Add(t0, evicted, false, false)
	c.Evict(t0.Add(2*idleLimit), 1, false)
	c.Add(t0.Add(2*idleLimit), busy, false, false)
	c.Hold(busy)
	c.Close(busy.ID())
	if got := c.TakeRemoved(); !slices.Equal(got, []*Session{evicted}) {
		t.Errorf("before End: %v", got)
	}
	c.End(busy)
	if got := c.TakeRemoved(); !slices.Equal(got, []*Session{busy}) {
		t.Errorf("after End: %v", got)
	}
}
