package balance

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/ident"
)

func TestADrainCountsAllDisksOfItsDestination(t *testing.T) {
	disks := slices.Repeat([]Disk{{Capacity: 100_000}}, 4)
	for _, test := range []struct{ distinct, partitions, size, blocked, notes int }{
		{4, 16, 9000, 0, 0},
		{1, 16, 9000, 0, 1},
		{1, 8, 9000, 0, 0},
		{4, 1, 90_000, 1, 0},
		{4, 32, 9000, 0, 0},
		{4, 4, 40_000, 0, 0},
		{4, 2, 50_000, 1, 0}, // The broker could put both on one disk.
	} {
		c := newCluster(1, 0)
		c.addTopic("t", test.partitions, 1, 0, sized(int64(test.size)))
		c.addBrokers(1, 0)
		c.Brokers[1].Disks, c.Brokers[1].Lookalikes = disks[:test.distinct], disks[test.distinct:]
		plan := NewPlan(c, Goals{MaxDiskPercent: 85, Remove: []NodeID{1}})
		if len(plan.Blocked) != test.blocked || len(plan.Notes) != test.notes {
			t.Errorf("%+v: NewPlan() blocks %v with the notes %q; want %d blocked and %d notes",
				test, plan.Blocked, plan.Notes, test.blocked, test.notes)
		}
	}
}

// A broker puts each new replica in its next directory. The directories may share one volume.
func TestARunFillsSeveralDisksButNoneBeyondTheLimit(t *testing.T) {
	eachSeed(t, 100, func(t *testing.T, r *rand.Rand) {
		dirs, shared := 2+r.IntN(4), r.IntN(2) == 0
		c := newCluster(1, 0)
		c.addTopic("t", 7*dirs, 1, 0, func() int64 { return 700 + r.Int64N(300) })
		c.addBrokers(1, 0)
		b, disks := &c.Brokers[1], slices.Repeat([]Disk{{Capacity: 10_000}}, dirs)
		b.Disks = disks
		if shared {
			b.Disks, b.Lookalikes = disks[:1], disks[1:]
		}
		m, dirOf := newModel(t, c, 1), map[ident.TopicPartition]int{}
		m.cfg.MovesPerBroker = 1 + r.IntN(20)
		m.speed = func(p *Partition) int64 {
			if _, placed := dirOf[p.ID]; !placed {
				dirOf[p.ID] = len(dirOf) % dirs
			}
			bytes := min(200, p.bytesLeft(2))
			for i := range disks {
				if shared || i == dirOf[p.ID] {
					disks[i].Used += bytes
				}
			}
			return bytes
		}
		m.finish()
		if room, _ := b.room(85); room < 0 || shared != (len(m.status.Blocked) > 0) {
			t.Errorf("disks %v: the run left %d bytes of room and the status %+v; want room >= 0, and blocked partitions: %v",
				disks, room, m.status, shared)
		}
	})
}

// failDisk loses every second replica of a broker, and returns those that have another replica.
func (m *model) failDisk(id NodeID) (lost []ident.TopicPartition) {
	m.Brokers[id-1].FailedDisk = true
	for i, held := range m.Holders(id) {
		if p := m.partition(held); i%2 == 0 {
			p.NoLog, p.ISR, p.Leader = []NodeID{id}, without(p.ISR, []NodeID{id}), -1
			if len(p.ISR) > 0 {
				p.Leader, lost = p.ISR[0], append(lost, held)
			}
		}
	}
	return lost
}

func TestAFailedDiskIsRebuiltOrItsPartitionsAreNamed(t *testing.T) {
	eachSeed(t, 100, func(t *testing.T, r *rand.Rand) {
		m := newModel(t, mixedCluster(r, 3*r.IntN(2)))
		lost := m.failDisk(1)
		plan := NewPlan(m.Cluster, defaultGoals)
		m.apply(t, plan)
		for _, id := range lost {
			named := slices.ContainsFunc(plan.Blocked, func(b Blocked) bool {
				return b.ID == id && strings.Contains(b.Why, "broker 1 has failed")
			})
			if p := m.partition(id); slices.Contains(p.Replicas, 1) && (!named || len(m.Brokers) > 3) {
				t.Fatalf("%+v is not rebuilt: %+v", p, plan.Blocked)
			}
		}
	})
}

func TestALoopRebuildsAFailedDiskAfterTheDelay(t *testing.T) {
	m := evenCluster(t, 4).startLoop()
	lost := m.failDisk(4)
	m.partition(lost[0]).Unclean = true
	m.steps(testDelay)
	m.wantLoop(LoopIdle, 0)
	m.steps(200)
	for _, id := range lost {
		if p := m.partition(id); len(p.ISR) != 2 || slices.Contains(p.Replicas, 4) {
			t.Errorf("after the loop, a lost partition is %+v; want two in-sync replicas, and none on broker 4",
				p)
		}
	}
	m.wantNoThrottles()

	m = evenCluster(t, 4).startLoop(func(cfg *LoopConfig) { cfg.RebuildDelay = -1 })
	m.failDisk(4)
	m.steps(2 * testDelay)
	m.wantLoop(LoopIdle, 0)
}
