package balance

import (
	"slices"
	"strings"
	"testing"
)

func changingFactor(t *testing.T, c *Cluster, factor int) *model {
	m := newModel(t, c)
	m.cfg.Factors = map[string]int{"t": factor}
	m.restartExecutor()
	return m
}

func TestAFactorChangesEvenlyAcrossRacksAndMovesNothingElse(t *testing.T) {
	c := newCluster(6, 3)
	c.addTopic("t", 12, 1, 0, sized(1000))
	c.add("other", 0, 1000, 1, 4)
	for _, factor := range []int{3, 5, 2, 1} {
		m := changingFactor(t, c, factor)
		m.steps(4)
		m.restartExecutor()
		m.finish()
		m.wantNoThrottles()
		counts := make([]int, 6)
		for i, p := range c.Partitions[:12] {
			if len(p.Replicas) != factor || c.racksOf(p.Replicas) != min(factor, 3) || p.Leader != NodeID(i%6+1) {
				t.Errorf("factor %d: %+v", factor, p)
			}
			for _, id := range p.Replicas {
				counts[id-1]++
			}
		}
		if slices.Max(counts)-slices.Min(counts) > 2 || !slices.Equal(c.Partitions[12].Replicas, []NodeID{1, 4}) {
			t.Errorf("factor %d: counts %v, other topic %+v", factor, counts, c.Partitions[12])
		}
	}
}

func TestALowerFactorDropsAReplicaThatFailsAfterThePlan(t *testing.T) {
	for _, inSync := range [][]NodeID{{1, 2}, {1, 3}} {
		c := newCluster(3, 0)
		p := c.add("t", 0, 1000, 1, 2, 3)
		m := changingFactor(t, c, 2)
		m.step()
		p.ISR = inSync
		var started []Move
		for range 3 {
			actions, _ := m.Step(m.now, c)
			started = append(started, actions.Start...)
		}
		if len(started) != 1 || !slices.Equal(started[0].To, inSync) {
			t.Errorf("ISR %v: started %+v", inSync, started)
		}
	}
}

func TestAFactorThatCannotBeReachedIsExplained(t *testing.T) {
	for _, test := range []struct {
		factor  int
		prepare func(*Cluster)
		why     string
	}{
		{4, func(*Cluster) {}, "too few brokers"},
		{1, func(c *Cluster) { c.Partitions[0].MinISR = 2 }, "min.insync.replicas of 2"},
		{3, func(c *Cluster) { c.Partitions[0].ISR = []NodeID{1} }, "broker 2 is not in sync"},
		{1, func(c *Cluster) { c.Brokers[0].Drain = true }, "cordoned, must move"},
		{1, func(c *Cluster) { c.Brokers[0].Down = true }, "no running leader"},
		{3, func(c *Cluster) { c.Brokers[2].Disks = []Disk{{Capacity: 1000, Used: 900}} }, "disk"},
	} {
		c := newCluster(3, 0)
		c.add("t", 0, 1000, 1, 2)
		test.prepare(c)
		plan := NewPlan(c, changingFactor(t, c, test.factor).cfg.Goals)
		if len(plan.Moves) > 0 || len(plan.Blocked) != 1 || !strings.Contains(plan.Blocked[0].Why, test.why) {
			t.Errorf("want %q, got %+v", test.why, plan)
		}
	}
}
