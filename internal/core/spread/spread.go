// Package spread makes the members of a group share the work of each topic.
//
// An assignor that evens out only the members' totals may give all of a busy topic to one member, and all of
// an idle topic to another. This package corrects such an assignment by swaps, which keep the totals. An item
// is a partition or a Kafka Streams task; the topic of a task is its subtopology.
//
// A member gives away an item of a topic of which it has at least two more than another member. It gets back
// an item of a topic of which the other has more. Each swap lowers the sum of the squares of these counts, so
// the swaps come to an end. If no rule forbids a swap, and the totals differ by one at most, then so do the
// counts of each topic.
package spread

import (
	"cmp"
	"math"
	"slices"
)

// maxSteps bounds how many members and items one call examines in its search for swaps, because a coordinator
// serves no request meanwhile. The assignment is valid after every swap.
const maxSteps = 4_000_000

// MaxPairs is the number of pairs of a member and a topic that it has, beyond which topics are not divided.
// Each pair adds 18 bytes to the group's target assignment, which must fit into a batch of 1 MB by default.
const MaxPairs = 16_384

// Rules say which swaps of items of type T are allowed. A member is an index into the assignment.
type Rules[T any, K comparable] struct {
	// Topic returns the topic of an item.
	Topic func(item T) K
	// Subscribes reports whether a member may have items of a topic. nil allows all.
	Subscribes func(member int, topic K) bool
	// Cost is 0 if the member had the item before, and otherwise the price of moving it there. No swap raises
	// the total cost, so a sticky assignment stays as sticky. nil allows all moves.
	Cost func(member int, item T) int
}

// Topics swaps items between the members, in place. The result is deterministic, and is not sorted.
func Topics[S ~[]T, T any, K comparable](assigned []S, r Rules[T, K]) {
	s := newSearch(r, assigned)
	for swapped := true; swapped; {
		swapped = false
		clear(s.fewest)
		for m := range assigned {
			if s.shareSurplus(m) {
				swapped = true
			}
		}
	}
}

// search is the state of one call of Topics.
type search[T any, K comparable] struct {
	Rules[T, K]
	assigned [][]T
	counts   []map[K]int // by member: how many items of each topic it has
	fewest   map[K]int   // caches fewestOf for one pass over the members
	// unmoved is set for a member that has only items that it had before. Any swap between two such members
	// would raise the cost.
	unmoved []bool
	steps   int
	pairs   int // how many of the counts are above 0
}

func newSearch[S ~[]T, T any, K comparable](r Rules[T, K], assigned []S) *search[T, K] {
	s := &search[T, K]{Rules: r, fewest: map[K]int{}}
	for m, items := range assigned {
		counts := map[K]int{}
		unmoved := r.Cost != nil
		for _, item := range items {
			counts[r.Topic(item)]++
			unmoved = unmoved && r.Cost(m, item) == 0
		}
		s.assigned = append(s.assigned, items)
		s.counts = append(s.counts, counts)
		s.pairs += len(counts)
		s.unmoved = append(s.unmoved, unmoved)
	}
	return s
}

func (s *search[T, K]) isWithinBounds() bool { return s.steps < maxSteps && s.pairs < MaxPairs }

func (s *search[T, K]) subscribes(m int, topic K) bool {
	return s.Subscribes == nil || s.Subscribes(m, topic)
}

// surplus returns how many more items of a topic member a has than member b.
func (s *search[T, K]) surplus(a, b int, topic K) int { return s.counts[a][topic] - s.counts[b][topic] }

// fewestOf returns the lowest number of a topic's items that a subscriber has.
func (s *search[T, K]) fewestOf(topic K) int {
	fewest, known := s.fewest[topic]
	if known {
		return fewest
	}
	fewest = math.MaxInt
	for m := range s.assigned {
		if s.subscribes(m, topic) {
			fewest = min(fewest, s.counts[m][topic])
		}
	}
	s.steps += len(s.assigned)
	s.fewest[topic] = fewest
	return fewest
}

// surplusTopics lists, unordered, the topics of which m has at least two items more than some subscriber.
func (s *search[T, K]) surplusTopics(m int) (topics []K) {
	for topic, n := range s.counts[m] {
		if n >= 2 && n-s.fewestOf(topic) >= 2 {
			topics = append(topics, topic)
		}
	}
	return topics
}

// shareSurplus offers a's surplus to each other member, and reports whether any took some.
func (s *search[T, K]) shareSurplus(a int) (swapped bool) {
	topics := s.surplusTopics(a)
	for i := 1; i < len(s.assigned) && len(topics) > 0 && s.isWithinBounds(); i++ {
		b := (a + i) % len(s.assigned)
		s.steps++
		if s.unmoved[a] && s.unmoved[b] {
			continue
		}
		s.steps += len(topics)
		lacks := func(topic K) bool { return s.surplus(a, b, topic) >= 2 && s.subscribes(b, topic) }
		if slices.ContainsFunc(topics, lacks) && s.swapBetween(a, b) {
			swapped = true
			topics = s.surplusTopics(a)
		}
	}
	return swapped
}

// offer is an item that one member could pass to another.
type offer[K comparable] struct {
	index     int // among the member's items
	topic     K
	surplus   int // of the topic, when the offer was made
	addedCost int
}

// offers lists the items of the topics of which from has at least minSurplus more than to, the cheapest
// first.
func (s *search[T, K]) offers(from, to, minSurplus int) (offers []offer[K]) {
	s.steps += len(s.assigned[from])
	for i, item := range slices.Backward(s.assigned[from]) {
		o := offer[K]{index: i, topic: s.Topic(item)}
		o.surplus = s.surplus(from, to, o.topic)
		if o.surplus < minSurplus || !s.subscribes(to, o.topic) {
			continue
		}
		if s.Cost != nil {
			o.addedCost = s.Cost(to, item) - s.Cost(from, item)
		}
		offers = append(offers, o)
	}
	slices.SortStableFunc(offers, func(x, y offer[K]) int {
		return cmp.Or(cmp.Compare(x.addedCost, y.addedCost), cmp.Compare(y.surplus, x.surplus))
	})
	return offers
}

// swapBetween swaps a's surplus for b's as far as the rules allow, and reports whether anything changed.
func (s *search[T, K]) swapBetween(a, b int) (swapped bool) {
	gives, takes := s.offers(a, b, 2), s.offers(b, a, 1)
	for len(gives) > 0 && len(takes) > 0 && s.isWithinBounds() {
		give, take := gives[0], takes[0]
		switch {
		case s.surplus(a, b, give.topic) < 2:
			gives = gives[1:]
		case s.surplus(b, a, take.topic) < 1:
			takes = takes[1:]
		case give.addedCost+take.addedCost > 0:
			return swapped
		default:
			given, taken := s.assigned[a][give.index], s.assigned[b][take.index]
			s.replace(a, give, taken)
			s.replace(b, take, given)
			gives, takes = gives[1:], takes[1:]
			swapped = true
		}
	}
	return swapped
}

// replace gives member m an item in the place of one that it has offered.
func (s *search[T, K]) replace(m int, old offer[K], item T) {
	s.assigned[m][old.index] = item
	s.counts[m][old.topic]--
	if s.counts[m][old.topic] == 0 {
		s.pairs--
	}
	topic := s.Topic(item)
	if s.counts[m][topic] == 0 {
		s.pairs++
	}
	s.counts[m][topic]++
	s.unmoved[m] = false
}
