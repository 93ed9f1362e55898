package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/streams"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/testing/alloctest"
)

// newDefaultIntervalHarness returns a harness with the intervals of a broker that does not configure them.
func newDefaultIntervalHarness(topics int, partitions int32) *scaleHarness {
	s := newScaleHarness(topics, partitions)
	s.core.cfg.ConsumerAssignmentInterval.PerMember = 250 * time.Microsecond
	s.core.cfg.ShareAssignmentInterval.PerMember = 250 * time.Microsecond
	return s
}

func (s *scaleHarness) joinByRegex(member int, re string) *ConsumerHeartbeatReply {
	return s.step(&ConsumerHeartbeat{
		Group: "g", Member: fmt.Sprint("m", member), Regex: &re, Owned: []Partition{}, Image: s.image,
	}).(*ConsumerHeartbeatReply)
}

// Each join takes 40 ms if it computes an assignment, and otherwise 1 ms.
func TestGrowth_StartOfAGroupWithManyTopics(t *testing.T) {
	start := func(members int) (assignments int, bytes uint64) {
		s := newDefaultIntervalHarness(2000, 1)
		bytes = alloctest.Bytes(func() {
			assignmentEpoch := int32(1)
			for m := range members {
				s.joinByRegex(m, "t.*")
				if epoch := s.core.group("g").consumer.assignmentEpoch; epoch > assignmentEpoch {
					assignmentEpoch = epoch
					assignments++
					s.now = s.now.Add(39 * time.Millisecond)
				}
				s.now = s.now.Add(time.Millisecond)
			}
		})
		return assignments, bytes
	}
	_, few := start(15)
	assignments, many := start(150)
	if assignments > 5 || many > 12*few {
		t.Errorf("150 members cause %d assignments and allocate %d bytes; want at most 5, and 12 times %d",
			assignments, many, few)
	}
}

func TestGrowth_JoinWithAResolvedRegex(t *testing.T) {
	join := func(topics, members int) uint64 {
		s := newScaleHarness(topics, 1)
		for m := range members {
			s.joinByRegex(m, "t.*")
		}
		return alloctest.Bytes(func() {
			for m := range 50 {
				s.joinByRegex(members+m, "t.*")
			}
		})
	}
	if small, large := join(200, 20), join(2000, 200); large > 2*small {
		t.Errorf("joins allocate %d bytes at ten times the size; want at most twice %d", large, small)
	}
}

func TestGrowth_UnchangedHeartbeat(t *testing.T) {
	for _, reportsOwned := range []bool{false, true} {
		heartbeats := func(partitions int32) uint64 {
			s := newScaleHarness(1, partitions)
			joined := s.step(&ConsumerHeartbeat{
				Group: "g", Member: "m", Topics: s.topics, Owned: []Partition{}, Image: s.image,
			}).(*ConsumerHeartbeatReply)
			if len(joined.Assignment) != int(partitions) {
				t.Fatalf("the member got %d partitions; want %d", len(joined.Assignment), partitions)
			}
			in := &ConsumerHeartbeat{Group: "g", Member: "m", Epoch: joined.Epoch, RebalanceTimeout: -1}
			if reportsOwned {
				in.Owned = joined.Assignment
			}
			return alloctest.Bytes(func() {
				for range 100 {
					s.step(in)
				}
			})
		}
		if small, large := heartbeats(100), heartbeats(1000); large > 2*small {
			t.Errorf("heartbeats (with owned partitions: %v) allocate %d bytes at ten times the size; want at most twice %d",
				reportsOwned, large, small)
		}
	}
}

func TestGrowth_ClassicRebalance(t *testing.T) {
	rebalance := func(members int) uint64 {
		s, join := newScaleHarness(1, 1), classicJoin()
		var joined []Reply
		bytes := alloctest.Bytes(func() {
			for range members {
				s.step(join)
			}
			joined = s.wait(10 * time.Second)
			for _, r := range slices.Backward(joined) { // The leader comes last, so that the others wait for it.
				j := r.Out.(*Joined)
				s.step(&Sync{Group: "g", Member: j.Member, Generation: j.Generation})
			}
		})
		if g := s.core.group("g"); len(joined) != members || g.state != stateStable {
			t.Fatalf("%d members joined, and the group is %v; want %d and Stable", len(joined), g.state, members)
		}
		return bytes
	}
	for _, members := range []int{50, 100} {
		if small, large := rebalance(members), rebalance(10*members); large > 12*small {
			t.Errorf("%d members allocate %d bytes; want at most 12 times the %d of a tenth", 10*members, large, small)
		}
	}
}

func TestSmallGroupsAssignAtEachJoin(t *testing.T) {
	s := newDefaultIntervalHarness(4, 100)
	for m := range 10 {
		s.now = s.now.Add(3 * time.Millisecond)
		s.joinByRegex(m, "t.*")
		if g := s.core.group("g").consumer; m > 0 && g.assignmentEpoch != g.epoch {
			t.Errorf("after join %d the assignment epoch is %d; want %d", m, g.assignmentEpoch, g.epoch)
		}
	}
}

func TestShareAssignmentsAreSpacedByTheirCost(t *testing.T) {
	s := newDefaultIntervalHarness(10, 200)
	for m, step := range []struct {
		wait    time.Duration
		assigns bool
	}{{0, true}, {40 * time.Millisecond, false}, {50 * time.Millisecond, true}} {
		s.now = s.now.Add(step.wait)
		s.step(&ShareHeartbeat{Group: "g", Member: fmt.Sprint("m", m), Topics: s.topics, Image: s.image})
		if g := s.core.group("g").share; (g.assignmentEpoch == g.epoch) != step.assigns {
			t.Errorf("join %d: epoch %d, assignment epoch %d; want an assignment: %v",
				m, g.epoch, g.assignmentEpoch, step.assigns)
		}
	}
}

func TestStreamsAssignmentSizeCountsStandbys(t *testing.T) {
	s := newStreamsGroup()
	s.layout.Layout = &streams.Layout{TaskCounts: map[string]int32{"0": 100, "1": 50}}
	for m := range 3 {
		s.members.Set(fmt.Sprint(m), &streamsMember{})
	}
	want := assignmentSize{members: 3, partitions: 300, subscriptions: 900}
	if got := s.assignmentSize(1); got != want {
		t.Errorf("assignmentSize(1) = %+v; want %+v", got, want)
	}
}

func TestAssignmentInterval(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		configured, perMember time.Duration
		size                  assignmentSize
		want                  time.Duration
	}{
		{time.Second, ms / 4, assignmentSize{8, 100, 8, 1}, 2 * ms},
		{time.Second, ms / 4, assignmentSize{8000, 100, 8000, 1}, time.Second},
		{time.Second, ms / 4, assignmentSize{200, 5000, 1_000_000, 5000}, 1260 * ms},
		{time.Second, ms / 4, assignmentSize{201, 5000, 1_000_000, 5000}, 6510 * ms},
		{time.Second, ms / 4, assignmentSize{2, 1_000_000, 2, 1}, 17*time.Second + 100},
		{50 * ms, 0, assignmentSize{8, 100, 8, 1}, 50 * ms},
		{50 * ms, 0, assignmentSize{200, 5000, 1_000_000, 5000}, 110 * ms},
		{0, 0, assignmentSize{200, 5000, 1_000_000, 5000}, 0},
	} {
		limits := IntervalBounds{Bounds{c.configured, 0, 15 * time.Second}, c.perMember}
		if got := New(Defaults(), [32]byte{}).assignmentInterval("g", "", &limits, c.size); got != c.want {
			t.Errorf("assignmentInterval(%+v, %+v) = %v; want %v", limits, c.size, got, c.want)
		}
	}
}

// The previous result contradicts the expression, which shows which names are matched again.
func TestOnlyNewTopicsAreMatched(t *testing.T) {
	before := imageOf(1, map[string]int32{"a1": 1, "a2": 1, "b1": 1}, nil)
	after := imageOf(2, map[string]int32{"a1": 1, "a3": 1, "b1": 1, "b2": 1}, nil)
	previous := &resolvedRegex{matchedImage: before, matches: []string{"a2", "b1"}}
	if got, want := matchingTopics(after, "a.*", previous), []string{"a3", "b1"}; !slices.Equal(got, want) {
		t.Errorf("matchingTopics() = %v; want %v", got, want)
	}
}

func TestRegexFollowsACLsOfUnchangedTopics(t *testing.T) {
	s, re := newScaleHarness(2, 1), "t.*"
	for _, visible := range []string{"t0", "t1"} {
		s.step(&ConsumerHeartbeat{
			Group: "g", Member: "m", Regex: &re, Owned: []Partition{}, Image: s.image,
			MayDescribe: func(topic string) bool { return topic == visible },
		})
		if got := s.core.group("g").consumer.subscribedTopics(); !slices.Equal(got, []string{visible}) {
			t.Errorf("subscribedTopics() = %v; want only %s", got, visible)
		}
		s.core.cfg.RegexRefreshInterval = 0
	}
}

func TestLargeRegexIsRefused(t *testing.T) {
	s := newScaleHarness(1, 1)
	out := s.joinByRegex(0, strings.Repeat("(a{1000}b|)", 2900))
	if out.Code != kerr.InvalidRegularExpression || !strings.Contains(out.Message, "too large") ||
		len(out.Message) > 3000 || s.core.GroupCount() > 0 {
		t.Errorf("the join got %v with a message of %d bytes; want a short refusal", out.Code, len(out.Message))
	}
}

func TestStoredLargeRegexKeepsWorking(t *testing.T) {
	s, re := newScaleHarness(2, 1), "t.*|"+strings.Repeat("a{1000}", 101)
	g := &group{id: "g", consumer: newConsumerGroup()}
	s.core.writeMemberMetadata(g, &consumerMember{id: "m0", regex: re})
	s.core.setResolvedRegex(g, re, &resolvedRegex{topics: []string{"t0"}})
	for i, r := range s.core.Drain().Append {
		if err := s.core.Replay(int64(i), -1, 0, r.Key, r.Value); err != nil {
			t.Fatal(err)
		}
	}
	s.core.Loaded(s.now)
	s.joinByRegex(0, re) // It starts a job.
	out := s.joinByRegex(0, re)
	if got := s.core.group("g").consumer.subscribedTopics(); out.Code != kerr.None || len(got) != 2 {
		t.Errorf("the join got %v, and the group subscribes to %v; want both topics", out.Code, got)
	}
}

// The test plants an offset that the core has not counted. Only a search of all offsets would find it.
func TestDeletingAnUnrelatedTopicVisitsNoOffsets(t *testing.T) {
	s := newScaleHarness(2, 2)
	s.step(s.commitAll("g"))
	planted := &committedOffset{}
	s.core.group("g").offsets[ident.TopicPartition{Topic: "other", Partition: 0}] = planted
	s.step(&TopicsDeleted{Topics: []string{"other"}})
	if planted.topicDeleted {
		t.Error("the deletion of a topic without offsets searched the group's offsets")
	}
}

// checkOffsetTopics compares Core.offsetTopics with the offsets of the groups, after each scenario line.
func (w *harness) checkOffsetTopics(t *testing.T, line string) {
	want := nameCounts{}
	for g := range w.core.groups.Values() {
		for tp := range g.offsets {
			want.add(1, tp.Topic)
		}
		for tp := range g.pendingOffsets {
			want.add(1, tp.Topic)
		}
	}
	if !maps.Equal(w.core.offsetTopics, want) {
		t.Errorf("after %q, offsetTopics = %v; want %v", line, w.core.offsetTopics, want)
	}
}
