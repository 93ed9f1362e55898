//go:build long

package balance

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestLoopsComeToRestAfterFailoversAndOutages(t *testing.T) {
	for seed := range uint64(12) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := newCluster(4, 0)
		c.addTopic("t", 12, 3, 0, sized(3000))
		c.addBrokers(1+random.IntN(4), 0)
		m := newModel(t, c).startLoop()
		for range 12 {
			switch id := NodeID(1 + random.IntN(len(c.Brokers))); {
			case random.IntN(4) == 0:
				m.startLoop()
			case m.Brokers[id-1].Down:
				m.revive(id)
			default:
				m.kill(id)
			}
			m.steps(random.IntN(2 * testDelay))
		}
		for _, b := range c.Brokers {
			if b.Down {
				m.revive(b.ID)
			}
		}
		m.steps(1500)
		m.wantLoop(LoopIdle, m.copies)
		m.wantNoThrottles()
		short := slices.ContainsFunc(c.Partitions, func(p Partition) bool { return len(p.Replicas) != 3 })
		if plan := NewPlan(c, defaultGoals); short || len(plan.Moves) > 0 {
			t.Fatalf("seed %d: %+v, planned %+v", seed, c.Partitions, plan.Moves)
		}
	}
}
