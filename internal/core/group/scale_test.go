package group

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"
)

// scaleHarness is a harness with the topics t0, t1 and so on. Its step method treats every append as
// successful, and runs jobs at once.
type scaleHarness struct {
	*harness
	topics []string
}

func newScaleHarness(topics int, partitions int32) *scaleHarness {
	s := &scaleHarness{harness: newHarness(Defaults())}
	for i := range topics {
		s.partitionCounts[fmt.Sprint("t", i)] = partitions
	}
	s.topics, s.image = slices.Sorted(maps.Keys(s.partitionCounts)), imageOf(1, s.partitionCounts, nil)
	return s
}

func (s *scaleHarness) step(in Input) Output {
	s.core.Step(s.now, 1, in)
	s.core.DiscardUndoLog()
	e := s.core.Drain()
	if e.Job != nil {
		s.step(e.Job.Run())
	}
	if len(e.Replies) > 0 {
		return e.Replies[len(e.Replies)-1].Out
	}
	return nil
}

// commitAll returns a commit for every partition.
func (s *scaleHarness) commitAll(group string) *Commit {
	in := &Commit{Group: group, Generation: -1, Retention: -1}
	for _, topic := range s.topics {
		for n := range s.partitionCounts[topic] {
			in.Offsets = append(in.Offsets, CommitOffset{Topic: topic, Partition: n})
		}
	}
	return in
}

func (s *scaleHarness) joinConsumers(members int) {
	for i := range members {
		s.step(&ConsumerHeartbeat{
			Group: "g", Member: fmt.Sprint("m", i), Topics: s.topics, Owned: []Partition{}, Image: s.image,
		})
	}
}

// The expiry check visits each offset once. Collecting the subscriptions of all members for each offset would
// show as allocations.
func TestOffsetExpiryDoesNotVisitMembers(t *testing.T) {
	s := newScaleHarness(20, 50)
	s.step(s.commitAll("g"))
	s.joinConsumers(100)
	if allocs := testing.AllocsPerRun(1, s.core.onExpiryTimer); allocs > 10 {
		t.Errorf("an expiry check of 1,000 offsets allocates %v times", allocs)
	}
	if n := len(s.core.group("g").offsets); n != 1000 {
		t.Errorf("%d offsets are left", n)
	}
}

// scaleWorkloads build a state of size n and run the work that depends on it.
var scaleWorkloads = map[string]func(n int){
	"groups": func(n int) {
		s := newScaleHarness(1, 4)
		for i := range n {
			s.step(s.commitAll(fmt.Sprint("g", i)))
		}
		s.core.Tick(s.now.Add(30 * 24 * time.Hour))
	},
	"offsets-and-members": func(n int) {
		s := newScaleHarness(10, int32(n/10))
		s.step(s.commitAll("g"))
		s.joinConsumers(n)
		s.core.onExpiryTimer()
		s.core.Tick(s.now.Add(30 * 24 * time.Hour))
	},
	"transactions-and-deleted-topics": func(n int) {
		s := newScaleHarness(n, 1)
		for i, o := range s.commitAll("g").Offsets {
			one := Commit{Group: "g", Generation: -1, Offsets: []CommitOffset{o}}
			s.step(&TxnCommit{Commit: one, ProducerID: int64(i)})
		}
		s.step(&TopicsDeleted{Topics: s.topics})
	},
	"classic-members": func(n int) {
		s := newScaleHarness(1, 1)
		join := s.join(&command{}, "g", "")
		var ids []string
		for range n {
			ids = append(ids, s.step(join).(*Joined).Member)
		}
		for _, id := range ids {
			s.step(s.join(&command{}, "g", id))
		}
		s.core.Tick(s.now.Add(time.Minute))
		s.core.Tick(s.now.Add(time.Hour))
	},
	"share-partitions": func(n int) {
		s := newScaleHarness(1, int32(n))
		beat := &ShareHeartbeat{Group: "g", Member: "m", Topics: s.topics, Image: s.image}
		begun := &ShareStateInitialized{Group: "g"}
		for _, p := range s.step(beat).(*ShareHeartbeatReply).ToInitialize {
			begun.Succeeded = append(begun.Succeeded, p.Partition)
		}
		s.step(begun)
		s.now = s.now.Add(2 * time.Second)
		s.step(beat)
	},
}

// BenchmarkScale runs each workload at two sizes. Ten times the size should take about ten times as long.
func BenchmarkScale(b *testing.B) {
	for _, name := range slices.Sorted(maps.Keys(scaleWorkloads)) {
		for _, n := range []int{1000, 10_000} {
			b.Run(fmt.Sprint(name, "/", n), func(b *testing.B) {
				for b.Loop() {
					scaleWorkloads[name](n)
				}
			})
		}
	}
}
