package group

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// assignShares runs the share assignor on a spec.
func assignShares(spec *assignmentSpec) (assigned []partitionSet) {
	s, counts := newShareGroup(), map[string]int32{}
	s.topicStates = map[UUID]*shareTopicState{}
	for _, topic := range spec.topics {
		state := &shareTopicState{name: topicText(topic.id)}
		for p := range topic.partitions {
			state.initialized = append(state.initialized, p)
		}
		s.topicStates[topic.id], counts[state.name] = state, topic.partitions
	}
	for _, m := range spec.members {
		member := &shareMember{id: m.id}
		for _, t := range m.topics {
			member.topics = append(member.topics, topicText(spec.topics[t].id))
		}
		s.swapMember(m.id, member)
		s.target[m.id] = m.previous
	}
	target := s.computeTarget(imageOf(1, counts, nil))
	for _, m := range spec.members {
		assigned = append(assigned, target[m.id])
	}
	return assigned
}

// sharesOf returns how many partitions of topic t each of its subscribers has.
func sharesOf(s *assignmentSpec, assigned []partitionSet, t int) (shares []int) {
	isOther := func(p Partition) bool { return p.topic != s.topics[t].id }
	for i, m := range s.members {
		if slices.Contains(m.topics, t) {
			shares = append(shares, len(slices.DeleteFunc(slices.Clone(assigned[i]), isOther)))
		}
	}
	return shares
}

func countMoves(s *assignmentSpec, assigned []partitionSet) (moves int) {
	for i, m := range s.members {
		for _, p := range assigned[i] {
			moves += moveCost(m.previous, p)
		}
	}
	return moves
}

// Members join and leave one by one. The uniform assignor is less exact, because it moves no partition only to
// divide a topic.
func TestMembersShareEachTopic(t *testing.T) {
	for name, c := range map[string]struct {
		assign    assignor
		tolerance float64 // Every share is closer than this to an equal one.
	}{"share": {assignShares, 1}, "range": {assignRange, 1}, "uniform": {assignUniform, 2}} {
		for seed := range uint64(200) {
			r := rand.New(rand.NewPCG(seed, 0))
			s := &assignmentSpec{}
			var all []int
			for i := range 2 + r.IntN(4) {
				s.topics = append(s.topics, topicSpec{topicID(fmt.Sprint("t", i)), 1 + r.Int32N(2<<(seed%5))})
				all = append(all, i)
			}
			for step := range 16 {
				if i := r.IntN(len(s.members) + 1); i > 0 && len(s.members) > 1 && r.IntN(3) == 0 {
					s.members = slices.Delete(s.members, i-1, i)
				} else {
					s.members = slices.Insert(s.members, i, memberSpec{id: fmt.Sprint(r.Uint64()), topics: all})
				}
				assigned := c.assign(s)
				for topic := range all {
					shares := sharesOf(s, assigned, topic)
					total := 0 // A partition counts once for each member that shares it.
					for _, n := range shares {
						total += n
					}
					equal := float64(total) / float64(len(shares))
					if max(float64(slices.Max(shares))-equal, equal-float64(slices.Min(shares))) >= c.tolerance {
						t.Errorf("%s, seed %d, step %d: the shares of a topic are %v", name, seed, step, shares)
					}
				}
				if name == "uniform" && countMoves(s, assigned) > countMoves(s, assignEqualTotals(s)) {
					t.Fatalf("seed %d, step %d: more partitions moved than the totals need", seed, step)
				}
				for i, partitions := range assigned {
					if len(slices.Compact(slices.Clone(partitions))) != len(partitions) {
						t.Fatalf("%s, seed %d: a member has %s", name, seed, partitionsText(partitions))
					}
					s.members[i].previous = partitions
				}
			}
		}
	}
}

func TestMembersWithDifferentSubscriptionsShareTheirCommonTopics(t *testing.T) {
	for name, assign := range map[string]assignor{"share": assignShares, "uniform": assignUniform} {
		s := &assignmentSpec{
			topics:  []topicSpec{{topicID("a"), 6}, {topicID("b"), 6}, {topicID("c"), 1}},
			members: []memberSpec{{id: "A", topics: []int{0, 1}}},
		}
		s.members[0].previous = assign(s)[0]
		s.members = append(s.members, memberSpec{id: "B", topics: []int{0, 1, 2}})
		for topic := range 2 {
			if shares := sharesOf(s, assign(s), topic); slices.Min(shares) < 2 {
				t.Errorf("%s: the shares of a topic are %v", name, shares)
			}
		}
	}
}

func BenchmarkUniformAssignor(b *testing.B) {
	for _, size := range []struct{ members, topics int }{{1000, 10}, {100, 100}, {3, 1000}} {
		s := &assignmentSpec{}
		var all []int
		for i := range size.topics {
			s.topics = append(s.topics, topicSpec{topicID(fmt.Sprintf("t%04d", i)), int32(10_000 / size.topics)})
			all = append(all, i)
		}
		s.members = slices.Repeat([]memberSpec{{topics: all}}, size.members)
		b.Run(fmt.Sprintf("%+v", size), func(b *testing.B) {
			for b.Loop() {
				assignUniform(s)
			}
		})
	}
}
