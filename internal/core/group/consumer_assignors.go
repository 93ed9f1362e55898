package group

import (
	"cmp"
	"math"
	"slices"

	"github.com/kalda/kalda/internal/core/spread"
)

// This file has the server-side assignors of consumer groups (KIP-848). They are deterministic: the same spec
// gives the same assignment on every node. The uniform assignor is also sticky: a member keeps its partitions
// as far as balance allows.

// topicSpec describes a subscribed topic that exists.
type topicSpec struct {
	id         UUID
	partitions int32
}

// memberSpec describes a member to an assignor.
type memberSpec struct {
	id       string
	instance *string
	topics   []int        // its subscription, as sorted indexes into assignmentSpec.topics
	previous partitionSet // its previous target assignment
}

// assignmentSpec is the input of an assignor. Topics and members are sorted by id.
type assignmentSpec struct {
	topics  []topicSpec
	members []memberSpec
}

// assignor returns the partitions of each member, in the order of the spec's members.
type assignor func(*assignmentSpec) []partitionSet

var assignors = map[string]assignor{"uniform": assignUniform, "range": assignRange}

// assignRange gives each member a contiguous range of each topic. Topics with the same partition count and
// the same subscribers are co-partitioned, so that an application can join them.
func assignRange(s *assignmentSpec) []partitionSet {
	out := make([]partitionSet, len(s.members))
	order := make([]int, len(s.members))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return compareForRange(&s.members[a], &s.members[b]) })
	subscribers := make([][]int, len(s.topics))
	for _, i := range order {
		for _, t := range s.members[i].topics {
			subscribers[t] = append(subscribers[t], i)
		}
	}
	for t, topic := range s.topics {
		if len(subscribers[t]) == 0 {
			continue
		}
		quota, extra := topic.partitions/int32(len(subscribers[t])), topic.partitions%int32(len(subscribers[t]))
		next := int32(0)
		for i, m := range subscribers[t] {
			n := quota
			if int32(i) < extra {
				n++
			}
			for ; n > 0; n-- {
				out[m] = append(out[m], Partition{topic.id, next})
				next++
			}
		}
	}
	return out
}

// compareForRange orders members for the range assignor. It puts static members first, sorted by instance id.
// Static members then keep their position in that order when they return with other member ids, and when
// dynamic members come and go.
func compareForRange(a, b *memberSpec) int {
	switch {
	case a.instance != nil && b.instance != nil:
		return cmp.Compare(*a.instance, *b.instance)
	case a.instance != nil:
		return -1
	case b.instance != nil:
		return 1
	}
	return cmp.Compare(a.id, b.id)
}

// assignUniform gives all members the same number of partitions, as far as their subscriptions allow. It
// also divides each topic evenly, as far as that takes no more partitions from their previous owners.
func assignUniform(s *assignmentSpec) []partitionSet {
	topicIndex := make(map[UUID]int, len(s.topics))
	for t, topic := range s.topics {
		topicIndex[topic.id] = t
	}
	assigned := assignEqualTotals(s)
	// A topic must not go to a member that has two partitions more than another of its subscribers, or the next
	// assignment would move that partition again.
	leastLoad := slices.Repeat([]int{math.MaxInt}, len(s.topics))
	for m, partitions := range assigned {
		for _, t := range s.members[m].topics {
			leastLoad[t] = min(leastLoad[t], len(partitions))
		}
	}
	spread.Topics(assigned, spread.Rules[Partition, int]{
		Topic: func(p Partition) int { return topicIndex[p.topic] },
		Subscribes: func(m, topic int) bool {
			_, found := slices.BinarySearch(s.members[m].topics, topic)
			return found && len(assigned[m])-leastLoad[topic] <= 1
		},
		Cost: func(m int, p Partition) int { return moveCost(s.members[m].previous, p) },
	})
	for _, partitions := range assigned {
		slices.SortFunc(partitions, comparePartitions)
	}
	return assigned
}

// moveCost is the spread.Rules.Cost of giving p to a member with that previous assignment.
func moveCost(previous partitionSet, p Partition) int {
	if previous.has(p) {
		return 0
	}
	return 1
}

func assignEqualTotals(s *assignmentSpec) []partitionSet {
	for i := 1; i < len(s.members); i++ {
		if !slices.Equal(s.members[i].topics, s.members[0].topics) {
			return newHeterogeneousAssignor(s).balance()
		}
	}
	if len(s.members) == 0 {
		return nil
	}
	return assignHomogeneous(s)
}

// assignHomogeneous assigns to members that all have the same subscription. First each member keeps its
// previous partitions up to its quota. Then the remaining partitions fill the quotas. A quota is minQuota or
// minQuota+1, and extra counts how many more members may get the larger quota.
func assignHomogeneous(s *assignmentSpec) []partitionSet {
	total := 0
	for _, t := range s.members[0].topics {
		total += int(s.topics[t].partitions)
	}
	minQuota, extra := total/len(s.members), total%len(s.members)
	out := make([]partitionSet, len(s.members))
	taken := make(map[Partition]bool, total)
	for i := range s.members {
		retainable := s.retainablePartitions(i, taken)
		quota := minQuota
		if len(retainable) > minQuota && extra > 0 {
			quota++
			extra--
		}
		out[i] = slices.Clone(retainable[:min(len(retainable), quota)])
		for _, p := range out[i] {
			taken[p] = true
		}
	}
	var free partitionSet
	for _, t := range s.members[0].topics {
		for n := range s.topics[t].partitions {
			if p := (Partition{s.topics[t].id, n}); !taken[p] {
				free = append(free, p)
			}
		}
	}
	for i := range out {
		quota := minQuota
		if len(out[i]) <= minQuota && extra > 0 {
			quota++
			extra--
		}
		n := min(max(quota-len(out[i]), 0), len(free))
		out[i] = append(out[i], free[:n]...)
		free = free[n:]
	}
	return out
}

// retainablePartitions returns the previous partitions of member i that it still subscribes to, that still
// exist, and that no other member has taken.
func (s *assignmentSpec) retainablePartitions(i int, taken map[Partition]bool) partitionSet {
	m := &s.members[i]
	var out partitionSet
	next := 0
	for _, p := range m.previous {
		for next < len(m.topics) && slices.Compare(s.topics[m.topics[next]].id[:], p.topic[:]) < 0 {
			next++
		}
		if next < len(m.topics) {
			if t := &s.topics[m.topics[next]]; t.id == p.topic && p.number < t.partitions && !taken[p] {
				out = append(out, p)
			}
		}
	}
	return out
}

// heterogeneousAssignor assigns to members with different subscriptions, in three steps:
//
//  1. Each member keeps its previous partitions.
//  2. Each unassigned partition goes to the least loaded subscriber of its topic.
//  3. Partitions move from the most to the least loaded subscriber of their topic, until the loads of the two
//     differ by one at most.
type heterogeneousAssignor struct {
	*assignmentSpec
	subscribers [][]int           // by topic index: the indexes of its subscribers
	assigned    []map[int][]int32 // by topic index and member index: the sorted partition numbers
	load        []int             // by member index: how many partitions it has
}

// newHeterogeneousAssignor performs steps 1 and 2 of heterogeneousAssignor.
func newHeterogeneousAssignor(s *assignmentSpec) *heterogeneousAssignor {
	b := &heterogeneousAssignor{
		assignmentSpec: s, subscribers: make([][]int, len(s.topics)),
		assigned: make([]map[int][]int32, len(s.topics)), load: make([]int, len(s.members)),
	}
	index := make(map[UUID]int, len(s.topics))
	for t := range s.topics {
		b.assigned[t] = map[int][]int32{}
		index[s.topics[t].id] = t
	}
	taken := map[Partition]bool{}
	for i := range s.members {
		for _, t := range s.members[i].topics {
			b.subscribers[t] = append(b.subscribers[t], i)
		}
		for _, p := range s.retainablePartitions(i, taken) {
			taken[p] = true
			b.assign(index[p.topic], i, p.number)
		}
	}
	b.assignUnassigned(taken)
	return b
}

// assign gives partition n of topic t to member m.
func (b *heterogeneousAssignor) assign(t, m int, n int32) {
	partitions := b.assigned[t][m]
	at, _ := slices.BinarySearch(partitions, n)
	b.assigned[t][m] = slices.Insert(partitions, at, n)
	b.load[m]++
}

// assignUnassigned gives each partition that is not in taken to the least loaded subscriber of its topic. It
// starts with the topics that have the fewest subscribers, because members that subscribe to many topics can
// still get partitions of the other topics afterwards.
func (b *heterogeneousAssignor) assignUnassigned(taken map[Partition]bool) {
	order := make([]int, len(b.topics))
	for t := range order {
		order[t] = t
	}
	slices.SortStableFunc(order, func(x, y int) int {
		return cmp.Compare(len(b.subscribers[x]), len(b.subscribers[y]))
	})
	for _, t := range order {
		if len(b.subscribers[t]) == 0 {
			continue
		}
		for n := range b.topics[t].partitions {
			if !taken[Partition{b.topics[t].id, n}] {
				b.assign(t, b.leastLoaded(t), n)
			}
		}
	}
}

func (b *heterogeneousAssignor) leastLoaded(t int) int {
	return slices.MinFunc(b.subscribers[t], func(x, y int) int { return cmp.Compare(b.load[x], b.load[y]) })
}

// mostLoaded returns the member with the highest load among those that have a partition of topic t, or -1 if
// no member has one.
func (b *heterogeneousAssignor) mostLoaded(t int) int {
	most := -1
	for _, m := range b.subscribers[t] {
		if len(b.assigned[t][m]) > 0 && (most < 0 || b.load[m] > b.load[most]) {
			most = m
		}
	}
	return most
}

// balance performs step 3 of heterogeneousAssignor and returns the assignment. It terminates because every
// move narrows a difference in load. Each round moves partitions only between members whose loads differ by
// at least 7/8 of the largest such difference, so that a nearly balanced member does not give away a
// partition only to get another one back.
func (b *heterogeneousAssignor) balance() []partitionSet {
	for minDifference := b.maxLoadDifference(); minDifference >= 2; minDifference = b.maxLoadDifference() {
		minDifference = max(2, (minDifference*7+7)/8)
		for t := range b.topics {
			for len(b.subscribers[t]) > 1 {
				from, to := b.mostLoaded(t), b.leastLoaded(t)
				if from < 0 || b.load[from]-b.load[to] < minDifference {
					break
				}
				partitions := b.assigned[t][from]
				n := partitions[len(partitions)-1]
				b.assigned[t][from] = partitions[:len(partitions)-1]
				b.load[from]--
				b.assign(t, to, n)
			}
		}
	}
	out := make([]partitionSet, len(b.members))
	for t := range b.topics {
		for _, m := range b.subscribers[t] {
			for _, n := range b.assigned[t][m] {
				out[m] = append(out[m], Partition{b.topics[t].id, n})
			}
		}
	}
	return out
}

// maxLoadDifference returns the largest difference in load between a member that has a partition of a topic
// and another subscriber of that topic.
func (b *heterogeneousAssignor) maxLoadDifference() (most int) {
	for t := range b.topics {
		if m := b.mostLoaded(t); m >= 0 {
			most = max(most, b.load[m]-b.load[b.leastLoaded(t)])
		}
	}
	return most
}
