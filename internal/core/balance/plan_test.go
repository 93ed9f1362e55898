package balance

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/ident"
)

var defaultGoals = Goals{MaxDiskPercent: DefaultMaxDiskPercent}

// newCluster has brokers 1 to n, dealt out to the racks if there are any.
func newCluster(n, racks int) *Cluster {
	c := &Cluster{Throttled: map[string][2][]string{}}
	c.addBrokers(n, racks)
	return c
}

func (c *Cluster) addBrokers(n, racks int) {
	for range n {
		b := Broker{ID: NodeID(len(c.Brokers) + 1)}
		if racks > 0 {
			b.Rack = fmt.Sprint("r", len(c.Brokers)%racks)
		}
		c.Brokers = append(c.Brokers, b)
	}
}

func (c *Cluster) add(topic string, index int, size int64, replicas ...NodeID) *Partition {
	c.Partitions = append(c.Partitions, Partition{
		ID: ident.TopicPartition{Topic: topic, Partition: int32(index)}, Leader: replicas[0], Replicas: replicas, ISR: slices.Clone(replicas),
		Size: size,
	})
	return &c.Partitions[len(c.Partitions)-1]
}

// addTopic places partitions round robin from a given broker on, as Kafka does.
func (c *Cluster) addTopic(name string, partitions, factor, start int, size func() int64) {
	for i := range partitions {
		var replicas []NodeID
		for r := range factor {
			replicas = append(replicas, NodeID((start+i+r)%len(c.Brokers)+1))
		}
		c.add(name, i, size(), replicas...)
	}
}

func sized(n int64) func() int64 { return func() int64 { return n } }

func (c *Cluster) partition(id ident.TopicPartition) *Partition {
	return &c.Partitions[slices.IndexFunc(c.Partitions, func(p Partition) bool { return p.ID == id })]
}

func (c *Cluster) racksOf(ids []NodeID) int {
	racks := map[string]bool{"": true}
	for _, id := range ids {
		racks[c.Brokers[id-1].Rack] = true
	}
	return len(racks) - 1
}

func (c *Cluster) use(ids []NodeID, bytes int64) {
	for _, id := range ids {
		if disks := c.Brokers[id-1].Disks; len(disks) > 0 {
			disks[0].Used += bytes
		}
	}
}

// apply checks the rules of every move, in the worst order: all copies are made before any is deleted.
func (c *Cluster) apply(t *testing.T, plan Plan) (copies int) {
	t.Helper()
	for _, m := range plan.Moves {
		p := c.partition(m.ID)
		switch {
		case !slices.Equal(m.From, p.Replicas) || slices.Equal(m.From, m.To) || p.Reassigning() || p.Leader < 0:
			t.Fatalf("%+v does not suit %+v", m, p)
		case len(slices.Compact(slices.Sorted(slices.Values(m.To)))) != len(m.From) || len(m.To) != len(m.From):
			t.Fatalf("%+v changes the replication factor", m)
		case c.racksOf(m.To) < c.racksOf(m.From):
			t.Fatalf("%+v lowers the rack spread", m)
		case m.Reason == 0 || len(m.Added()) > 0 && m.Reason == EvenLeaders:
			t.Fatalf("%+v has no reason", m)
		case slices.ContainsFunc(m.To, func(id NodeID) bool { return c.Brokers[id-1].Drain }):
			t.Fatalf("%+v keeps a cordoned broker", m)
		}
		c.use(m.Added(), p.Size)
		for _, id := range m.Added() {
			b := &c.Brokers[id-1]
			if room, known := b.room(DefaultMaxDiskPercent); b.Down || known && room < 0 {
				t.Fatalf("%+v goes to %+v", m, b)
			}
			copies++
		}
		p.Replicas, p.ISR, p.Leader = m.To, m.To, m.To[0]
		if c.Brokers[p.Leader-1].Down {
			p.Leader = m.Added()[0]
		}
	}
	for _, m := range plan.Moves {
		c.use(without(m.From, m.To), -m.Size)
	}
	return copies
}

// counts returns the replicas and the leaders of each broker that is not drained.
func (c *Cluster) counts() (replicas, leaders []int) {
	for _, b := range c.Brokers {
		if b.Drain {
			continue
		}
		led := 0
		for _, p := range c.Partitions {
			if p.Leader == b.ID {
				led++
			}
		}
		replicas, leaders = append(replicas, len(c.Holders(b.ID))), append(leaders, led)
	}
	return replicas, leaders
}

func (c *Cluster) wantEven(t *testing.T) {
	t.Helper()
	replicas, leaders := c.counts()
	if slices.Max(replicas)-slices.Min(replicas) > 1 || slices.Max(leaders)-slices.Min(leaders) > 1 {
		t.Fatalf("replicas %v, leaders %v", replicas, leaders)
	}
}

// canLeadEvenly tries every choice of leaders among the replicas, which are on brokers 1 to n, at most five.
// It reports whether one makes each topic and the totals even. A topic's partitions must be adjacent.
func (c *Cluster) canLeadEvenly(n int) bool {
	type counts [5]int
	isEven := func(led counts) bool { return slices.Max(led[:n])-slices.Min(led[:n]) <= 1 }
	partitions := map[string]int{}
	for _, p := range c.Partitions {
		partitions[p.ID.Topic]++
	}
	totals := map[counts]bool{{}: true}
	for rest := c.Partitions; len(rest) > 0; {
		size := partitions[rest[0].ID.Topic]
		choices := map[counts]bool{{}: true}
		for _, p := range rest[:size] {
			next := map[counts]bool{}
			for before := range choices {
				for _, id := range p.Replicas {
					led := before
					led[id-1]++
					if led[id-1] <= (size+n-1)/n {
						next[led] = true
					}
				}
			}
			choices = next
		}
		maps.DeleteFunc(choices, func(led counts, _ bool) bool { return !isEven(led) })
		sums := map[counts]bool{}
		for led := range choices {
			for sum := range totals {
				for i := range sum {
					sum[i] += led[i]
				}
				sums[sum] = true
			}
		}
		totals, rest = sums, rest[size:]
	}
	return slices.ContainsFunc(slices.Collect(maps.Keys(totals)), isEven)
}

func TestTheSearchForEvenLeadersFindsThemWhereTheyExist(t *testing.T) {
	c := newCluster(2, 0)
	c.add("pair", 0, 0, 1, 2)
	c.add("pair", 1, 0, 1, 2)
	c.add("single", 0, 0, 1)
	if !c.canLeadEvenly(2) {
		t.Error("broker 2 can lead half of the pair")
	}
	c.add("another", 0, 0, 1)
	if c.canLeadEvenly(2) {
		t.Error("the totals are even only if broker 2 leads the whole pair")
	}
}

func eachSeed(t *testing.T, seeds uint64, test func(*testing.T, *rand.Rand)) {
	for seed := range seeds {
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) { test(t, rand.New(rand.NewPCG(seed, 0))) }) {
			return
		}
	}
}

// hostileCluster has random racks, disks, sizes, placements, outages and cordons.
func hostileCluster(r *rand.Rand) *Cluster {
	c := newCluster(2+r.IntN(8), r.IntN(4))
	for topic := range 1 + r.IntN(8) {
		factor, among := 1+r.IntN(min(3, len(c.Brokers))), 1+r.IntN(len(c.Brokers))
		for i := range 1 + r.IntN(12) {
			var replicas []NodeID
			for _, n := range r.Perm(max(among, factor))[:factor] {
				replicas = append(replicas, NodeID(n+1))
			}
			if p := c.add(fmt.Sprint("t", topic), i, r.Int64N(1<<r.IntN(36)), replicas...); r.IntN(30) == 0 {
				p.Leader = -1
			}
		}
	}
	for i := range c.Brokers {
		b := &c.Brokers[i]
		b.Down, b.Drain = r.IntN(12) == 0, r.IntN(6) == 0
		if r.IntN(10) == 0 {
			b.Rack = ""
		}
		if r.IntN(4) > 0 {
			b.Disks = []Disk{{Capacity: 1<<30 + r.Int64N(1<<36)}}
		}
	}
	for _, p := range c.Partitions {
		c.use(p.Replicas, p.Size)
	}
	return c
}

func TestPlansKeepTheRulesAndEnd(t *testing.T) {
	eachSeed(t, 1000, func(t *testing.T, r *rand.Rand) {
		c := hostileCluster(r)
		plan := NewPlan(c, defaultGoals)
		for plans := 0; len(plan.Moves) > 0; plans++ { // Freed space can allow another plan.
			if plans == 10 {
				t.Fatalf("still moving: %+v", plan.Moves)
			}
			c.apply(t, plan)
			plan = NewPlan(c, defaultGoals)
		}
		for _, b := range c.Brokers {
			for _, id := range c.Holders(b.ID) {
				if b.Drain && !slices.ContainsFunc(plan.Blocked, func(x Blocked) bool { return x.ID == id }) {
					t.Fatalf("%v stays on broker %d without a reason", id, b.ID)
				}
			}
		}
	})
}

func TestOnePlanEvensOutAnyPlacement(t *testing.T) {
	eachSeed(t, 500, func(t *testing.T, r *rand.Rand) {
		c := newCluster(3+r.IntN(8), 0)
		factor := 1 + r.IntN(3)
		for topic := range 1 + r.IntN(10) {
			among := factor + r.IntN(len(c.Brokers)-factor+1)
			for i := range 1 + r.IntN(30) {
				var replicas []NodeID
				for _, n := range r.Perm(among)[:factor] {
					replicas = append(replicas, NodeID(n+1))
				}
				c.add(fmt.Sprint("t", topic), i, 1000, replicas...)
			}
		}
		c.apply(t, NewPlan(c, defaultGoals))
		c.wantEven(t)
		if again := NewPlan(c, defaultGoals); len(again.Moves) > 0 {
			t.Fatalf("a balanced cluster has moves: %+v", again.Moves)
		}
	})
}

func TestRoundRobinPlacementIsLeftAlone(t *testing.T) {
	eachSeed(t, 100, func(t *testing.T, r *rand.Rand) {
		c := newCluster(3*(1+r.IntN(3)), 3*r.IntN(2))
		for topic := range 1 + r.IntN(5) {
			c.addTopic(fmt.Sprint("t", topic), len(c.Brokers)*(1+r.IntN(4)), 1+r.IntN(3), r.IntN(9),
				func() int64 { return 100<<30 + r.Int64N(5<<30) })
		}
		if plan := NewPlan(c, defaultGoals); len(plan.Moves)+len(plan.Blocked) > 0 {
			t.Fatalf("NewPlan() = %+v; want no moves and nothing blocked", plan)
		}
	})
}

func TestGrowthChangesFewLeaders(t *testing.T) {
	for _, k := range []struct{ brokers, added, partitions, factor, want int }{{2, 1, 12, 2, 4}, {3, 2, 60, 3, 24}} {
		c := newCluster(k.brokers, 0)
		c.addTopic("t", k.partitions, k.factor, 0, sized(1))
		c.addBrokers(k.added, 0)
		plan, changed := NewPlan(c, Goals{MaxDiskPercent: DefaultMaxDiskPercent}), 0
		for _, m := range plan.Moves {
			if m.To[0] != m.From[0] {
				changed++
			}
		}
		c.apply(t, plan)
		if c.wantEven(t); changed > k.want+k.want/4 {
			t.Errorf("%+v: %d leaders change", k, changed)
		}
	}
}

func TestRacksAreRepairedAndEvenWithin(t *testing.T) {
	c := newCluster(2, 2)
	c.addTopic("t", 24, 2, 0, sized(1))
	c.Brokers[1].Rack = "r0"
	c.addBrokers(4, 3)
	plan := NewPlan(c, defaultGoals)
	c.apply(t, plan)
	c.wantEven(t)
	for i, m := range plan.Moves {
		if c.racksOf(c.Partitions[i].Replicas) != 2 || m.Reason&RackSpread == 0 {
			t.Errorf("NewPlan() has the move %+v; want the reason RackSpread, and replicas in two racks", m)
		}
	}
}

func TestBytesAreEvenedOutByExchanges(t *testing.T) {
	c := newCluster(2, 0)
	for i := range 8 {
		c.add("t", i, int64(1+i%2*99)<<30, NodeID(1+i%2))
	}
	plan := NewPlan(c, defaultGoals)
	if a, b := plan.Brokers[0].After, plan.Brokers[1].After; c.apply(t, plan) != 4 || a != b {
		t.Fatalf("NewPlan() = %+v; want 4 copies that leave both brokers with the same load", plan)
	}
}

func TestARemovalMovesOnlyTheBrokersReplicas(t *testing.T) {
	c := newCluster(3, 0)
	c.addTopic("t", 30, 2, 0, sized(1))
	c.addBrokers(2, 0)
	held := len(c.Holders(3))
	if copies := c.apply(t, NewPlan(c, Goals{MaxDiskPercent: 85, Remove: []NodeID{3}})); copies != held {
		t.Fatalf("%d copies for %d replicas", copies, held)
	}
}

// Redpanda 12307 and 26054: a dead node with single replicas stayed "draining" without an explanation.
func TestEachBlockedPartitionIsNamedWithItsReason(t *testing.T) {
	c := newCluster(4, 0)
	for i, rack := range []string{"a", "a", "b", "c"} {
		c.Brokers[i].Rack = rack
	}
	c.Brokers[0].Disks = []Disk{{Capacity: 1000}, {Capacity: 1 << 40}}
	c.Brokers[3].Drain, c.Brokers[3].Down = true, true
	c.add("offline", 0, 1, 4).Leader = -1
	c.add("few", 0, 1, 1, 2, 3, 4)
	c.add("racks", 0, 1, 1, 3, 4)
	c.add("large", 0, 900, 3, 4)
	c.Brokers[1].Disks = c.Brokers[0].Disks
	c.add("busy", 0, 1, 1, 3, 4).Adding = []NodeID{3}
	c.add("fine", 0, 1, 3, 4)
	plan := NewPlan(c, Goals{MaxDiskPercent: 85, Remove: []NodeID{4}})
	want := map[string]string{
		"offline": "no running leader", "few": "too few brokers", "racks": "in fewer racks",
		"large": "beyond 85%", "busy": "reassignment is in progress",
	}
	for _, b := range plan.Blocked {
		if !strings.Contains(b.Why, want[b.ID.Topic]) {
			t.Errorf("%v is blocked with the reason %q; want one that contains %q",
				b.ID, b.Why, want[b.ID.Topic])
		}
	}
	if len(plan.Blocked) != len(want) || len(plan.Moves) != 1 || plan.Moves[0].Reason&Drain == 0 {
		t.Fatalf("NewPlan() = %+v; want %d blocked partitions, and one move with the reason Drain",
			plan, len(want))
	}
}

func TestADrainKeepsTheRacksIfAStoppedBrokersRackIsUnknown(t *testing.T) {
	for _, test := range []struct {
		remove NodeID
		racks  []string // of brokers 1 to 4. The partition is on 1, 2 and 9, which is not listed.
		full   bool     // broker 4
		want   []NodeID
	}{
		{2, []string{"a", "c", "b", "c"}, false, []NodeID{1, 4, 9}},
		{2, []string{"a", "c", "b", "b"}, false, nil},
		{2, []string{"a", "a", "b", "b"}, true, []NodeID{1, 3, 9}},
		{9, []string{"a", "c", "a", "b"}, false, []NodeID{1, 2, 4}},
		{9, []string{"a", "c", "a", "b"}, true, nil},
		{9, []string{"a", "c", "a", "c"}, true, []NodeID{1, 2, 3}},
	} {
		c := newCluster(4, 0)
		for i, rack := range test.racks {
			c.Brokers[i].Rack = rack
		}
		if test.full {
			c.Brokers[3].Disks = []Disk{{Capacity: 100, Used: 100}}
		}
		c.add("t", 0, 1, 1, 2, 9)
		plan := NewPlan(c, Goals{MaxDiskPercent: 85, Remove: []NodeID{test.remove}})
		var got []NodeID
		for _, m := range plan.Moves {
			got = slices.Sorted(slices.Values(m.To))
		}
		if !slices.Equal(got, test.want) || len(plan.Moves)+len(plan.Blocked) != 1 {
			t.Errorf("%+v: NewPlan() moves %+v and blocks %+v; want one entry, and the replicas %v",
				test, plan.Moves, plan.Blocked, test.want)
		}
	}
}

// Cruise Control 2111: a wrong capacity blocked every plan. Cruise Control 147: so did missing metrics.
func TestPlansNeedNeitherCapacitiesNorSizes(t *testing.T) {
	c := newCluster(3, 0)
	c.addTopic("t", 12, 2, 0, sized(0))
	c.addBrokers(2, 0)
	c.Brokers[4].Disks = []Disk{{Capacity: 100, Used: 200}}
	c.Brokers[2].Drain = true
	c.apply(t, NewPlan(c, defaultGoals))
	if replicas, _ := c.counts(); !slices.Equal(replicas, []int{8, 8, 8, 0}) {
		t.Fatal(replicas)
	}
}

// Redpanda 5839: a full node was nearly emptied, because the moves in flight were not counted.
func TestAFullDiskIsRelievedOnlyAsFarAsNeeded(t *testing.T) {
	c := newCluster(2, 0)
	c.Brokers[0].Disks, c.Brokers[1].Disks = []Disk{{1000, 1000}}, []Disk{{1000, 0}}
	for i := range 20 {
		c.add(fmt.Sprint("t", i), 0, int64(100*(1-i%2)), NodeID(1+i%2))
	}
	relief := func() (moves []Move) {
		return slices.DeleteFunc(NewPlan(c, defaultGoals).Moves, func(m Move) bool { return m.Size == 0 })
	}
	moves := relief()
	if len(moves) != 2 || moves[0].Reason != FullDisk {
		t.Fatalf("NewPlan() has the moves %+v; want two, the first with the reason FullDisk", moves)
	}
	for _, m := range moves {
		p := c.partition(m.ID)
		p.Replicas, p.Adding, p.Removing = []NodeID{2, 1}, m.To, m.From
	}
	if moves = relief(); len(moves) > 0 {
		t.Fatalf("with two moves in flight: %+v", moves)
	}
}

// BenchmarkPlan plans for 100,000 partitions of three replicas on 100 brokers, of which 20 are new and 5 are
// drained. A plan should take less than 2 s.
func BenchmarkPlan(b *testing.B) {
	for _, racks := range []int{0, 3} {
		for _, partitions := range []int{1, 4, 100, 100_000} {
			b.Run(fmt.Sprintf("racks=%d/partitions-per-topic=%d", racks, partitions), func(b *testing.B) {
				r, c := rand.New(rand.NewPCG(1, 0)), newCluster(80, racks)
				for topic := range 100_000 / partitions {
					c.addTopic(fmt.Sprint("t", topic), partitions, 3, r.IntN(80),
						func() int64 { return r.Int64N(1 << (20 + r.IntN(16))) })
				}
				c.addBrokers(20, racks)
				for i := range 5 {
					c.Brokers[i*7].Drain = true
				}
				var plan Plan
				for b.Loop() {
					plan = NewPlan(c, defaultGoals)
				}
				copies, _ := plan.CopyTotals()
				b.ReportMetric(float64(copies), "copies")
			})
		}
	}
}

func TestALimitOfAllTheDiskHasNoMargin(t *testing.T) {
	c := newCluster(1, 0)
	c.addTopic("t", 2, 1, 0, sized(10))
	c.addBrokers(1, 0)
	c.Brokers[1].Disks = []Disk{{1000, 990}}
	if plan := NewPlan(c, Goals{MaxDiskPercent: 100}); len(plan.Moves) != 1 {
		t.Fatalf("NewPlan() = %+v; want one move", plan)
	}
}

// The partition is in two racks, and can be in two racks afterwards.
func TestARackWithTwoReplicasCanBeReplaced(t *testing.T) {
	c := newCluster(6, 0)
	for i, rack := range []string{"old", "old", "b", "b", "new", "new"} {
		c.Brokers[i].Rack = rack
	}
	c.add("t", 0, 1000, 1, 2, 3)
	if plan := NewPlan(c, Goals{MaxDiskPercent: 85, Remove: []NodeID{1, 2}}); len(plan.Blocked) > 0 {
		t.Errorf("NewPlan() blocks %+v; want nothing blocked", plan.Blocked)
	}
}

// Broker 1 has no rack. Broker 3 is stopped and not listed, as before Kafka 4.0, and is in rack a.
func TestADrainKeepsTheRacksBesideAnUnknownRack(t *testing.T) {
	truth := newCluster(6, 0)
	for i, rack := range []string{"", "b", "a", "a", "a", "c"} {
		truth.Brokers[i].Rack = rack
	}
	view := &Cluster{Brokers: slices.Delete(slices.Clone(truth.Brokers), 2, 3)}
	view.add("t", 0, 1, 1, 2, 3)
	for _, m := range NewPlan(view, Goals{MaxDiskPercent: 85, Remove: []NodeID{1, 2}}).Moves {
		if truth.racksOf(m.To) < truth.racksOf(m.From) {
			t.Errorf("%v in %d racks moves to %v in %d", m.From, truth.racksOf(m.From), m.To, truth.racksOf(m.To))
		}
	}
}
