package balance

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// finishUnderLoad writes to the partitions that broker 1 leads, from a given step on. Its throttle counts as
// Kafka's does: the copies share what the followers in sync leave. Odd partitions are tiered, and delete
// local segments every 20 s.
func (m *model) finishUnderLoad(written []int64, firstStep int) {
	m.t.Helper()
	var allowed, copied int64
	for step := 0; !m.status.Done; step++ {
		if step == 20_000 {
			m.t.Fatalf("with writes of %v the run does not end: %+v", written, m.status)
		}
		var inSync int64
		for i := range m.Partitions {
			p := &m.Partitions[i]
			if step < firstStep {
				continue
			}
			p.Size += written[i]
			if p.Reassigning() {
				inSync += written[i] * int64(len(p.ISR)-1)
			}
			if i%2 == 1 && (step-firstStep)%20 == 19 {
				p.Size -= 20 * written[i]
				for id := range p.Copied {
					p.Copied[id] = max(p.Copied[id]-20*written[i], 0)
				}
			}
		}
		moving := int64(len(m.inFlight()))
		share := max(m.Brokers[0].Rates[LeaderSide]-inSync, 0) / max(moving, 1) * min(moving, 1)
		m.speed = func(*Partition) int64 { return share }
		allowed, copied = allowed+testRate, copied+share*moving
		m.step()
	}
	if len(m.Holders(2)) > 0 || copied > allowed {
		m.t.Errorf("copied %d of %d allowed bytes: %+v", copied, allowed, m.status)
	}
	m.wantNoThrottles()
}

// moveEqualPartitions drains a follower of count partitions of one leader, under finishUnderLoad.
func moveEqualPartitions(t *testing.T, count int, size, written int64, firstStep int) {
	t.Helper()
	m := newModel(t, newCluster(4, 0), 2)
	m.cfg.MovesPerBroker = DefaultMovesPerBroker
	for i := range count {
		m.add("t", i, size, 1, 2, 3)
	}
	m.finishUnderLoad(slices.Repeat([]int64{written}, count), firstStep)
}

func TestFiveBusyPartitionsOfOneLeaderAreMoved(t *testing.T) {
	for _, firstStep := range []int{0, 5, 15} {
		moveEqualPartitions(t, 5, 6*testRate, testRate/8, firstStep)
	}
	moveEqualPartitions(t, 5, 20*testRate, testRate/8, 15) // The writes begin when all five are in flight.
}

func TestNoMoveOvertakesAnUrgentOneThatAwaitsTheEstimate(t *testing.T) {
	m := newModel(t, newCluster(9, 0), 2)
	m.add("t", 0, 20*testRate, 1, 2).ISR = []NodeID{1}
	m.add("t", 1, 20*testRate, 1, 2).ISR = []NodeID{1}
	m.add("t", 2, 20*testRate, 3, 2)
	m.steps(5)
	if moving := m.inFlight(); len(moving) != 1 || moving[0].Leader != 1 {
		t.Errorf("%d moves have started, want one urgent move", len(moving))
	}
	m.steps(7) // The first move began in the second step.
	if moving := m.inFlight(); len(moving) != 3 {
		t.Errorf("%d moves have started after the estimate, want 3", len(moving))
	}
}

func TestGrowingPartitionsAreMovedWithinTheThrottle(t *testing.T) {
	eachSeed(t, 100, func(t *testing.T, r *rand.Rand) {
		m := newModel(t, newCluster(6, 0), 2)
		m.cfg.MovesPerBroker = 1 + r.IntN(10)
		var written []int64
		for i := range 1 + r.IntN(8) {
			m.add("t", i, 1+r.Int64N(10*testRate), []NodeID{1, 2, 3, 4}[:2+r.IntN(3)]...)
			written = append(written, r.Int64N(testRate*7/10)>>r.IntN(3))
		}
		m.finishUnderLoad(written, 0)
	})
}

func TestAMoveEndsUnlessTheDryRunWarns(t *testing.T) {
	// A rate in the leader's file gets no allowance, so it carries the writes to three followers.
	for fileRate, safePercent := range map[int64]int64{0: 70, testRate: 23, testRate / 2: 11} {
		for percent := int64(1); percent <= 120; percent++ {
			m, written := newModel(t, newCluster(4, 0), 2), testRate/100*percent
			m.Brokers[0].FileRates[LeaderSide] = fileRate
			p := m.add("t", 0, 5*testRate, 1, 2, 3)
			var growth Growth
			growth.Observe(time.Unix(1, 0), m.Cluster)
			p.Size += written
			growth.Observe(time.Unix(2, 0), m.Cluster)
			plan := NewPlan(m.Cluster, m.cfg.Goals)
			growth.AddHazards(&plan, m.Cluster, &m.cfg)
			warned := plan.Moves[0].Hazards != nil
			if !warned {
				m.finishUnderLoad([]int64{written}, 0)
			}
			if warned != (percent > safePercent) {
				t.Errorf("writes at %d%%, and the rate %d in the file: warned is %v", percent, fileRate, warned)
			}
		}
	}
}

func TestARunThatOnlyFinishesStartsNothing(t *testing.T) {
	m := growing(t)
	m.steps(2)
	m.cfg.FinishOnly = true
	m.restartExecutor()
	m.finish()
	m.wantNoThrottles()
	if m.copies != 2 || len(m.inFlight()) > 0 {
		t.Errorf("%d copies, %+v", m.copies, m.status)
	}
}

func TestWritesThatBeginAfterALongIdleTimeAreCounted(t *testing.T) {
	m := newModel(t, newCluster(4, 0), 2)
	m.cfg.MovesPerBroker = DefaultMovesPerBroker
	for i := range 10 {
		m.add("t", i, 20*testRate, 1, 2, 3)
	}
	m.scope = scopeNothing // as while a Loop only observes
	m.steps(60)
	m.scope, m.outdated, m.status = scopeAll, true, Status{}
	m.finishUnderLoad(slices.Repeat([]int64{testRate / 2}, 10), 2)
}

func TestAResumedRunAwaitsTheEstimate(t *testing.T) {
	m := newModel(t, newCluster(4, 0), 2)
	for i := range 10 {
		m.add("t", i, 20*testRate, 1, 2, 3)
	}
	m.steps(3)
	m.restartExecutor()
	m.steps(5)
	if moving := m.inFlight(); len(moving) != 1 {
		t.Errorf("%d moves have started, want 1", len(moving))
	}
}
