//go:build long

package balance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// wantEvenByTopic is wantEven for mixed replication factors, and also checks each topic's leaders. Those come
// first, so the totals may differ by two, but only if no choice of leaders among the replicas evens out both.
func (c *Cluster) wantEvenByTopic(t *testing.T) {
	t.Helper()
	replicas, leaders := c.counts()
	for topic, led := range c.leadersByTopic() {
		if led = led[:len(replicas)]; slices.Max(led)-slices.Min(led) > 1 { // The drained brokers are the last.
			t.Fatalf("%s has the leaders %v", topic, led)
		}
	}
	if slices.Max(leaders)-slices.Min(leaders) == 2 && slices.Max(replicas)-slices.Min(replicas) <= 1 {
		if c.canLeadEvenly(len(leaders)) {
			t.Fatalf("leaders %v, although the topics and the totals could both be even", leaders)
		}
		notes := NewPlan(c, defaultGoals).Notes
		if len(notes) == 1 && strings.Contains(notes[0], "leaders stay uneven") {
			t.Logf("leaders %v: %s", leaders, notes[0])
			return
		}
	}
	c.wantEven(t)
}

// leastCopies is a lower bound on the copies that make the replicas even.
func (c *Cluster) leastCopies() int {
	replicas, _ := c.counts()
	total := 0
	for _, p := range c.Partitions {
		total += len(p.Replicas)
	}
	slices.Sort(replicas)
	least := 0
	for i, n := range replicas {
		least += max((total+i)/len(replicas)-n, 0)
	}
	return least
}

func TestThreeBrokersGrowToFiveAndShrinkWithFewCopies(t *testing.T) {
	worst := 0.0
	eachSeed(t, 1000, func(t *testing.T, r *rand.Rand) {
		c := newCluster(3, 0)
		c.addTopic("__consumer_offsets", 10+r.IntN(41), 3, 0, sized(1000))
		for topic := range r.IntN(12) {
			c.addTopic(fmt.Sprint("t", topic), 1+r.IntN(1<<r.IntN(6)), 1+r.IntN(3), r.IntN(3),
				func() int64 { return r.Int64N(20 << 20) })
		}
		balance := func(goals ...Goals) {
			least, copies := c.leastCopies(), 0
			for _, g := range goals {
				copies += c.apply(t, NewPlan(c, g))
			}
			c.wantEvenByTopic(t)
			if worst = max(worst, float64(copies)/float64(least)); worst > 1.2 {
				t.Fatalf("%d copies where %d could do", copies, least)
			}
		}
		c.addBrokers(2, 0)
		balance(defaultGoals)
		c.Brokers[3].Drain, c.Brokers[4].Drain = true, true
		if r.IntN(2) == 0 {
			balance(defaultGoals)
		} else {
			balance(Goals{MaxDiskPercent: 85, Remove: []NodeID{4, 5}}, defaultGoals)
		}
		if len(c.Holders(4))+len(c.Holders(5)) > 0 {
			t.Fatal("brokers 4 and 5 are not empty")
		}
	})
	t.Logf("at worst %.3f times the least number of copies", worst)
}
