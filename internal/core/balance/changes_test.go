package balance

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/ident"
)

// stopCopy starts to drain a broker's only partition, and lets the copy stop at the given size. It returns
// the destination.
func stopCopy(t *testing.T, size int64) (*model, *Broker) {
	c := newCluster(3, 0)
	for i := range c.Brokers {
		c.Brokers[i].Disks = []Disk{{Capacity: 100_000, Used: 10_000}}
	}
	c.add("t", 0, 5000, 3)
	m := newModel(t, c, 3)
	m.speed = func(*Partition) int64 { return 0 }
	m.steps(3)
	to := m.inFlight()[0].Adding[0]
	m.speed = func(p *Partition) int64 {
		if slices.Contains(p.Adding, to) {
			return size - p.Copied[to]
		}
		return 100
	}
	return m, &c.Brokers[to-1]
}

// A destination's disk fills up during the copy. Kalda's broker keeps the directory online and the log listed.
func TestAMoveToAFullDiskIsGivenUp(t *testing.T) {
	m, full := stopCopy(t, 1000)
	full.Disks, full.Drain = nil, true // A cordon hides the broker's disks.
	m.inFlight()[0].Free = map[NodeID]int64{full.ID: 0}
	// The view takes the size of the largest replica, which is the copy if the leader's log has shrunk.
	shrunk := *m.inFlight()[0]
	shrunk.Size = 0
	if h := (&step{brokers: map[NodeID]*Broker{3: {}, full.ID: {}}}).hindranceOf(&shrunk); !h.curable {
		t.Errorf("a copy that is as large as its leader's log has the hindrance %+v", h)
	}
	m.steps(200)
	if m.cancels != 1 || len(m.Holders(3)) > 0 {
		t.Errorf("after %d cancellations, broker 3 holds %v", m.cancels, m.Holders(3))
	}
}

// The view does not show why a copy has stopped: a disk quota, no inodes, or too little room for one fetch.
func TestAMoveWithoutProgressIsGivenUp(t *testing.T) {
	t.Run("a copy on a disk above the limit is made elsewhere", func(t *testing.T) {
		m, to := stopCopy(t, 4999)
		to.Disks[0].Used = 99_000
		m.finish()
		if m.cancels != 1 || len(m.Holders(3))+len(m.Holders(to.ID)) > 0 {
			t.Errorf("after %d cancellations: %+v", m.cancels, m.Partitions)
		}
	})
	t.Run("an empty copy is cancelled", func(t *testing.T) {
		m, _ := stopCopy(t, 0)
		m.finish()
		b := m.status.Blocked
		if m.cancels != maxAttempts || len(b) != 1 || !strings.Contains(b[0].Why, "no progress") {
			t.Errorf("after %d cancellations: %+v", m.cancels, m.status)
		}
	})
	t.Run("a partial copy is kept, named, and continues later", func(t *testing.T) {
		m, _ := stopCopy(t, 1000)
		m.finish()
		if b := m.status.Blocked; m.cancels > 0 || len(b) != 1 || !strings.Contains(b[0].Why, "no progress") {
			t.Errorf("after %d cancellations: %+v", m.cancels, m.status)
		}
		m.speed = func(*Partition) int64 { return 100 }
		m.steps(50)
		if len(m.Holders(3)) > 0 {
			t.Errorf("the move has not ended: %+v", m.Partitions)
		}
		m.wantNoThrottles()
	})
	t.Run("a complete copy that grows does not hide one that has stopped", func(t *testing.T) {
		c := newCluster(5, 0)
		c.add("t", 0, 5000, 1, 2, 3)
		m := newModel(t, c, 2, 3)
		m.speed = func(p *Partition) int64 {
			if !slices.Contains(p.ISR, 4) {
				p.ISR = append(slices.Clone(p.ISR), 4)
			}
			p.Copied[4]++
			return 0
		}
		m.finish()
		if b := m.status.Blocked; m.cancels > 0 || len(b) != 1 || !strings.Contains(b[0].Why, "broker 5") {
			t.Errorf("after %d cancellations: %+v", m.cancels, m.status)
		}
	})
	t.Run("a slow copy is waited for", func(t *testing.T) {
		m, _ := stopCopy(t, 0)
		m.speed = func(*Partition) int64 {
			if m.now.Unix()%int64(copyTimeout.Seconds()-1) == 0 {
				return 1000
			}
			return 0
		}
		m.finish()
		if m.cancels > 0 || len(m.Holders(3)) > 0 {
			t.Errorf("after %d cancellations: %+v", m.cancels, m.status)
		}
	})
}

// One copy never catches up, as when its partition grows faster than the throttle allows.
func TestALoopRelievesADiskWhileAnotherMoveIsSlow(t *testing.T) {
	for _, slow := range []bool{false, true} {
		c := newCluster(6, 0)
		for i := range c.Brokers {
			c.Brokers[i].Disks = []Disk{{Capacity: 100_000, Used: 10_000}}
		}
		c.add("hot", 0, 1000, 6)
		for i := range 5 {
			c.add("t", i, 1000, NodeID(i+1))
		}
		c.Brokers[5].Drain = true
		m := newModel(t, c).startLoop()
		m.speed = func(p *Partition) int64 {
			if slow && p.ID.Topic == "hot" {
				p.Size++
				return 1
			}
			return 100
		}
		m.steps(100)
		c.partition(ident.TopicPartition{Topic: "t", Partition: 4}).Size, c.Brokers[4].Disks[0].Used = 30_000, 99_000
		m.steps(3600)
		if len(c.Holders(5)) > 0 && c.Holders(5)[0] == (ident.TopicPartition{Topic: "t", Partition: 4}) {
			t.Errorf("slow=%v: after an hour broker 5 is still 99%% full and holds t-4: %+v", slow, m.loopStatus)
		}
	}
}

// A broker is restarted with a corrected broker.rack while the moves to it wait for their turn.
func TestAPendingMoveDoesNotLowerTheRacksAfterARackChange(t *testing.T) {
	c := newCluster(4, 0)
	for i, rack := range []string{"a", "b", "b", "b"} {
		c.Brokers[i].Rack = rack
	}
	for i := range 12 {
		c.add("t", i, 1000, 1, 2)
	}
	m := newModel(t, c, 2)
	m.steps(3)
	started := len(m.inFlight())
	m.kill(4)
	m.steps(5)
	c.Brokers[3].Rack = "a"
	m.revive(4)
	m.finish()
	lowered := 0
	for _, p := range c.Partitions {
		if c.racksOf(p.Replicas) < 2 {
			lowered++
		}
	}
	if lowered > started {
		t.Errorf("%d partitions are in one rack; only %d moves had started before the change", lowered, started)
	}
}

// As TestALoopRelievesADiskWhileAnotherMoveIsSlow, but one more move waits for the slow moves' slots.
func TestALoopRelievesADiskWhileAMoveWaitsBehindSlowOnes(t *testing.T) {
	for _, hot := range []int{2, 3} { // MovesPerBroker is 2.
		c := newCluster(6, 0)
		for i := range c.Brokers {
			c.Brokers[i].Disks = []Disk{{Capacity: 100_000, Used: 10_000}}
		}
		for i := range hot {
			c.add("hot", i, 1000, 6)
		}
		for i := range 5 {
			c.add("t", i, 1000, NodeID(i+1))
		}
		c.Brokers[5].Drain = true
		m := newModel(t, c).startLoop()
		m.speed = func(p *Partition) int64 {
			if p.ID.Topic == "hot" {
				return 0
			}
			return 100
		}
		m.steps(100)
		c.partition(ident.TopicPartition{Topic: "t", Partition: 4}).Size, c.Brokers[4].Disks[0].Used = 30_000, 99_000
		m.steps(3600)
		if slices.Contains(c.Holders(5), ident.TopicPartition{Topic: "t", Partition: 4}) {
			t.Errorf("%d slow partitions: after an hour broker 5 is still 99%% full and holds t-4: %+v", hot, m.loopStatus.Status)
		}
	}
}

func TestALoopWithSlowMovesComesToRest(t *testing.T) {
	for seed := range uint64(80) {
		r := rand.New(rand.NewPCG(seed, 1))
		n := 3 + r.IntN(3)
		c := newCluster(n, r.IntN(3))
		for i := range 8 + r.IntN(16) {
			var ids []NodeID
			for _, b := range r.Perm(n)[:1+i%2] {
				ids = append(ids, NodeID(b+1))
			}
			c.add([]string{"a", "b"}[i%2], i/2, int64(1+r.IntN(8)*r.IntN(8))<<30, ids...)
		}
		plan := NewPlan(c, Goals{MaxDiskPercent: 85})
		want, _ := plan.CopyTotals()
		m := newModel(t, c).startLoop(func(cfg *LoopConfig) { cfg.MovesPerBroker = 1 + int(seed%2) })
		m.speed = func(*Partition) int64 { return 1 << 30 }
		for range 3000 {
			m.now = m.now.Add(59 * time.Second)
			if m.step(); m.loopStatus.State == LoopIdle {
				break
			}
		}
		if m.loopStatus.State != LoopIdle || m.copies > 2*want+2 {
			t.Errorf("seed %d: %d copies for a plan of %d, %v", seed, m.copies, want, m.loopStatus.State)
		}
	}
}

// A supervisor keeps restarting a destination that cannot store the copy. Neither its absence nor its fault
// lasts for DownTimeout.
func TestAMoveToABrokerThatKeepsRestartingIsGivenUp(t *testing.T) {
	m, full := stopCopy(t, 1000)
	full.Disks[0].Used = full.Disks[0].Capacity
	m.inFlight()[0].Free = map[NodeID]int64{full.ID: 0}
	m.speed = func(p *Partition) int64 {
		if slices.Contains(p.Adding, full.ID) {
			return 0
		}
		return 100
	}
	for range 60 {
		m.kill(full.ID)
		m.steps(30)
		m.revive(full.ID)
		m.steps(30)
	}
	if m.cancels != 1 || len(m.Holders(3)) > 0 {
		t.Errorf("after an hour and %d cancellations: %+v", m.cancels, m.status)
	}
}

// The most urgent rebuild needs a rate on broker 2, and broker 4 receives one copy at a time.
func TestAMoveThatLacksARateLeavesItsTurnToOthers(t *testing.T) {
	c := newCluster(4, 0)
	c.Brokers[2].Down = true
	c.Partitions = []Partition{
		{ID: ident.TopicPartition{Topic: "urgent", Partition: 0}, Leader: 1, Replicas: []NodeID{1, 2, 3}, ISR: []NodeID{1}},
		{ID: ident.TopicPartition{Topic: "other", Partition: 0}, Leader: 1, Replicas: []NodeID{1, 3}, ISR: []NodeID{1, 3}},
		{ID: ident.TopicPartition{Topic: "stays", Partition: 0}, Leader: 2, Replicas: []NodeID{2}, ISR: []NodeID{2}},
		{ID: ident.TopicPartition{Topic: "stays", Partition: 1}, Leader: 2, Replicas: []NodeID{2}, ISR: []NodeID{2}},
	}
	goals := Goals{MaxDiskPercent: 85, Remove: []NodeID{3}}
	e, now := NewExecutor(Config{Goals: goals, Rate: testRate, MovesPerBroker: 1}), time.Unix(1, 0)
	e.Step(now, c) // plans
	for _, want := range []string{"urgent", "other"} {
		a, _ := e.Step(now, c)
		if len(a.Start) != 1 || a.Start[0].ID.Topic != want {
			t.Fatalf("started %+v, want %s", a.Start, want)
		}
		e.RatesNotSet([]NodeID{2})
		e.NotStarted(a.Start[0].ID, "")
	}
}
