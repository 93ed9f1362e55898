//go:build long

package group

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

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
