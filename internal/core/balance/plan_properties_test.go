package balance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// mixedCluster has topics of all sizes and replication factors, brokers with several roomy disks, and some
// empty brokers. The racks, if any, are of equal size.
func mixedCluster(r *rand.Rand, racks int) *Cluster {
	c := newCluster(3*(1+r.IntN(3)), racks)
	for topic := range 1 + r.IntN(10) {
		size := int64(1) << (10 + r.IntN(26))
		c.addTopic(fmt.Sprint("t", topic), 1+r.IntN(1<<r.IntN(6)), 1+r.IntN(3), r.IntN(9),
			func() int64 { return size + r.Int64N(size) })
	}
	c.addBrokers(r.IntN(3)*max(racks, 1), racks)
	for i := range c.Brokers {
		c.Brokers[i].Disks = slices.Repeat([]Disk{{Capacity: 1 << 46}}, 1+r.IntN(4))
	}
	return c
}

func (c *Cluster) leadersByTopic() map[string][]int {
	leaders := map[string][]int{}
	for _, p := range c.Partitions {
		if leaders[p.ID.Topic] == nil {
			leaders[p.ID.Topic] = make([]int, len(c.Brokers))
		}
		leaders[p.ID.Topic][p.Replicas[0]-1]++
	}
	return leaders
}

func TestOnePlanEvensEachTopicsLeadersAndASecondIsEmpty(t *testing.T) {
	eachSeed(t, 500, func(t *testing.T, r *rand.Rand) {
		racks := 3 * r.IntN(2)
		c := mixedCluster(r, racks)
		plan := NewPlan(c, defaultGoals)
		c.apply(t, plan)
		for topic, leaders := range c.leadersByTopic() {
			if slices.Max(leaders)-slices.Min(leaders) > 1 {
				t.Fatalf("%d racks: %s has the leaders %v", racks, topic, leaders)
			}
		}
		if again := NewPlan(c, defaultGoals); len(again.Moves) > 0 {
			t.Fatalf("a second plan: %+v", again.Moves)
		}
		if len(plan.Notes) == 0 {
			c.wantEven(t)
		}
	})
}

// leaderSquares returns the sums of the squares of the leaders by topic and broker, and by broker.
func (c *Cluster) leaderSquares() []int {
	sums, totals := []int{0, 0}, make([]int, len(c.Brokers))
	for _, leaders := range c.leadersByTopic() {
		for i, n := range leaders {
			sums[0] += n * n
			totals[i] += n
		}
	}
	for _, n := range totals {
		sums[1] += n * n
	}
	return sums
}

func TestNoOrderOfReplicasIsMoreEvenThanThePlans(t *testing.T) {
	eachSeed(t, 100, func(t *testing.T, r *rand.Rand) {
		c := newCluster(3+r.IntN(3), 0)
		for i := range 10 {
			order := r.Perm(len(c.Brokers))
			replicas := []NodeID{NodeID(order[0] + 1), NodeID(order[1] + 1)}
			c.add(fmt.Sprint("t", r.IntN(3)), i, 0, replicas[:min(1+r.IntN(4), 2)]...).Unclean = true // no copies
		}
		c.apply(t, NewPlan(c, defaultGoals))
		planned := c.leaderSquares()
		var try func(parts []Partition)
		try = func(parts []Partition) {
			if len(parts) > 0 {
				for range parts[0].Replicas {
					slices.Reverse(parts[0].Replicas)
					try(parts[1:])
				}
			} else if other := c.leaderSquares(); slices.Compare(other, planned) < 0 {
				t.Fatalf("the plan reaches %v, but %v is possible", planned, other)
			}
		}
		try(c.Partitions)
	})
}

func TestAFourthBrokerLeadsAQuarterOfEachTopic(t *testing.T) {
	c := newCluster(3, 0)
	for topic := range 4 {
		c.addTopic(fmt.Sprint("t", topic), 12, 3, topic, sized(0))
	}
	c.addBrokers(1, 0)
	c.apply(t, NewPlan(c, defaultGoals))
	for topic, leaders := range c.leadersByTopic() {
		if !slices.Equal(leaders, []int{3, 3, 3, 3}) {
			t.Errorf("after the plan, the brokers lead %v partitions of %s; want 3 each", leaders, topic)
		}
	}
}

// A tiered topic has few local bytes, however much it holds.
func TestAnEmptyOrTieredPartitionMovesInPlaceOfAFullOne(t *testing.T) {
	for _, localBytes := range []int64{0, 100_000, 2_000_000} {
		c := newCluster(4, 0)
		c.addTopic("events", 3, 3, 0, sized(10_000_000))
		c.add("scratch", 0, localBytes, 4, 3, 2)
		plan := NewPlan(c, defaultGoals)
		if copies, bytes := plan.CopyTotals(); copies != 1 || bytes != localBytes {
			t.Errorf("NewPlan() copies %d replicas and %d bytes in %+v; want 1 and %d",
				copies, bytes, plan.Moves, localBytes)
		}
	}
}

func TestEmptyTopicsCostABalancedClusterNoBytes(t *testing.T) {
	eachSeed(t, 300, func(t *testing.T, r *rand.Rand) {
		racks := 3 * r.IntN(2)
		c := mixedCluster(r, racks)
		for i := range c.Partitions {
			c.Partitions[i].Size = 100_000 + r.Int64N(3_000_000) // The bytes are even enough in any placement.
		}
		c.apply(t, NewPlan(c, defaultGoals))
		for topic := range 1 + r.IntN(3) {
			c.addTopic(fmt.Sprint("empty", topic), 1+r.IntN(7), 1+r.IntN(3), r.IntN(9), sized(0))
		}
		plan := NewPlan(c, defaultGoals)
		if _, bytes := plan.CopyTotals(); bytes > 0 {
			t.Errorf("%d racks: %+v", racks, plan.Moves)
		}
	})
}

func TestAPlanSaysWhyABrokerStaysShort(t *testing.T) {
	for want, prepare := range map[string]func(*Cluster){
		"more than 80.75% full": func(c *Cluster) { c.Brokers[3].Disks = []Disk{{1_000_000, 820_000}} },
		"has failed":            func(c *Cluster) { c.Brokers[3].FailedDisk = true },
		"fewer racks":           func(*Cluster) {},
	} {
		c := newCluster(3, 3)
		c.addTopic("t", 12, 3, 0, sized(10))
		c.addBrokers(1, 3)
		prepare(c)
		m := newModel(t, c)
		m.finish()
		if !slices.ContainsFunc(m.status.Notes, func(note string) bool {
			return strings.HasPrefix(note, "Broker 4 ") && strings.Contains(note, want)
		}) {
			t.Errorf("%q lacks %q", m.status.Notes, want)
		}
	}
}

func TestADrainNamesEveryHazard(t *testing.T) {
	c := newCluster(2, 0)
	c.add("plain", 0, 1, 2)
	p := c.add("risky", 0, 1, 2)
	p.Unclean, p.MinISR = true, 2
	var growth Growth
	growth.Observe(time.Unix(1, 0), c)
	p.Size += testRate
	growth.Observe(time.Unix(2, 0), c)
	plan := NewPlan(c, Goals{MaxDiskPercent: 85, Remove: []NodeID{2}})
	growth.AddHazards(&plan, c, &Config{Rate: testRate})
	for _, want := range []string{"unclean.leader.election.enable", "min.insync.replicas", "throttle"} {
		if plan.Moves[0].Hazards != nil || !strings.Contains(fmt.Sprint(plan.Moves[1].Hazards), want) {
			t.Errorf("after AddHazards(), the moves are %+v; want no hazard in the first, and %q in the second",
				plan.Moves, want)
		}
	}
}

// With mixed replication factors the leaders' totals are harder to even out.
func BenchmarkMixedFactors(b *testing.B) {
	r, c := rand.New(rand.NewPCG(1, 0)), newCluster(80, 3)
	for topic := 0; len(c.Partitions) < 100_000; topic++ {
		c.addTopic(fmt.Sprint("t", topic), 1+r.IntN(200), 1+r.IntN(3), r.IntN(80), sized(r.Int64N(1<<30)))
	}
	c.addBrokers(20, 3)
	for b.Loop() {
		NewPlan(c, defaultGoals)
	}
}
