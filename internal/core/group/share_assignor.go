package group

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/spread"
)

// shareSnapshot holds what the target assignment of a share group is computed from. It never changes.
type shareSnapshot struct {
	image       *meta.Image
	members     []*shareMember // sorted by id
	topics      []string       // all subscribed topics
	topicStates map[UUID]*shareTopicState
	previous    map[string]partitionSet // the target assignment, by member id
}

func (s *shareGroup) snapshot(img *meta.Image) *shareSnapshot {
	return &shareSnapshot{
		image: img, members: slices.Collect(s.members.Values()), topics: s.subscribedTopics(),
		topicStates: s.topicStates, // The group replaces this map whenever it changes.
		previous:    maps.Clone(s.target),
	}
}

// assign implements the simple assignor (KIP-932). Members share partitions if there are fewer
// partitions than members, and otherwise each partition has one member. The subscribers of a topic get equal
// numbers of its partitions, give or take one.
//
// As in Apache Kafka, the topics are assigned together if all members have the same subscription, so that the
// totals are even too. Otherwise each topic is assigned by itself, which gives every subscriber a part of it.
// If that would exceed spread.MaxPairs, topics with the same subscribers are only assigned together.
func (s *shareSnapshot) assign() map[string]partitionSet {
	members := s.members
	previous := func(m int) partitionSet { return s.previous[members[m].id] }
	differs := func(m *shareMember) bool { return !slices.Equal(m.topics, members[0].topics) }
	isHomogeneous := !slices.ContainsFunc(members, differs)
	pairs := 0
	for _, m := range members {
		pairs += len(m.topics)
	}
	var pools []*sharePool
	poolsByKey := map[string]*sharePool{}
	for _, name := range s.topics {
		id, initialized := initializedPartitions(s.topicStates, s.image, name)
		if len(initialized) == 0 {
			continue
		}
		key := name
		if isHomogeneous {
			key = ""
		} else if pairs > spread.MaxPairs {
			key = fmt.Sprint(subscribersOf(members, name))
		}
		p := poolsByKey[key]
		if p == nil {
			p = &sharePool{members: subscribersOf(members, name)}
			poolsByKey[key], pools = p, append(pools, p)
		}
		for _, n := range initialized {
			p.partitions = append(p.partitions, Partition{id, n})
		}
	}
	assigned := make([]partitionSet, len(members))
	for _, p := range pools {
		slices.SortFunc(p.partitions, comparePartitions)
		p.assign(assigned, previous)
	}
	if isHomogeneous {
		spreadSharePartitions(assigned, previous)
	}
	next := make(map[string]partitionSet, len(members))
	for i, m := range members {
		slices.SortFunc(assigned[i], comparePartitions)
		next[m.id] = assigned[i]
	}
	return next
}

// subscribersOf returns the indexes of the members that subscribe to a topic.
func subscribersOf(members []*shareMember, topic string) (subscribers []int) {
	for i, m := range members {
		if _, ok := slices.BinarySearch(m.topics, topic); ok {
			subscribers = append(subscribers, i)
		}
	}
	return subscribers
}

// spreadSharePartitions divides each topic evenly. It first tries without moving more partitions, and then
// moves what it must, since a share group revokes nothing.
//
// No member gets a partition twice. If partitions are shared, a member has two at most, so a swap gives each
// side a topic that it lacked.
func spreadSharePartitions(assigned []partitionSet, previous func(member int) partitionSet) {
	rules := spread.Rules[Partition, UUID]{
		Topic: func(p Partition) UUID { return p.topic },
		Cost:  func(m int, p Partition) int { return moveCost(previous(m), p) },
	}
	spread.Topics(assigned, rules)
	rules.Cost = nil
	spread.Topics(assigned, rules)
}

// sharePool holds partitions that are assigned together, and their subscribers.
type sharePool struct {
	members    []int // indexes into the group's members
	partitions partitionSet
}

// assign adds the pool's partitions to assigned, which is indexed by member. Every partition goes to the same
// number of members: the smallest number with which each member gets at least one partition. For example,
// with 5 members and 2 partitions, each partition goes to 3 members. Members first keep their previous
// partitions up to their quota, and the least loaded members then get the rest.
func (p *sharePool) assign(assigned []partitionSet, previous func(member int) partitionSet) {
	membersPerPartition := (len(p.members) + len(p.partitions) - 1) / len(p.partitions)
	minQuota := membersPerPartition * len(p.partitions) / len(p.members)
	// how many members get one more than minQuota
	extra := membersPerPartition * len(p.partitions) % len(p.members)
	holderCounts := make([]int, len(p.partitions))
	count := make(map[int]int, len(p.members)) // by member: how many of the pool's partitions it has
	for _, m := range p.members {
		had := previous(m)
		first, _ := slices.BinarySearchFunc(had, p.partitions[0], comparePartitions)
		for _, partition := range had[first:] {
			if comparePartitions(partition, p.partitions[len(p.partitions)-1]) > 0 {
				break
			}
			i, ok := slices.BinarySearchFunc(p.partitions, partition, comparePartitions)
			reachedQuota := count[m] > minQuota || (count[m] == minQuota && extra == 0)
			if !ok || holderCounts[i] == membersPerPartition || reachedQuota {
				continue
			}
			count[m]++
			if count[m] > minQuota {
				extra--
			}
			holderCounts[i]++
			assigned[m] = append(assigned[m], partition)
		}
	}
	for i, partition := range p.partitions {
		for ; holderCounts[i] < membersPerPartition; holderCounts[i]++ {
			m := p.leastLoaded(assigned, count, partition, holderCounts[i] > 0)
			assigned[m], count[m] = append(assigned[m], partition), count[m]+1
		}
	}
}

// leastLoaded returns a member that does not have partition x yet. It prefers the member with the fewest
// partitions of this pool, and then with the fewest overall. hasHolder says whether any member has x already.
// There is always a result, because x never needs more members than the pool has.
func (p *sharePool) leastLoaded(assigned []partitionSet, count map[int]int, x Partition, hasHolder bool) int {
	best := -1
	for _, m := range p.members {
		if best >= 0 && (count[m] > count[best] ||
			count[m] == count[best] && len(assigned[m]) >= len(assigned[best])) {
			continue
		}
		ofPool := assigned[m][len(assigned[m])-count[m]:]
		if !hasHolder || !slices.Contains(ofPool, x) {
			best = m
		}
	}
	return best
}
