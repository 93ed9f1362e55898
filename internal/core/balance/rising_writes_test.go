package balance

import "testing"

// drainWhileWritesRise moves five partitions from broker 2 to broker 4. Their writes begin when all are in
// flight. Both throttles count as Kafka's do. It reports whether one was raised.
func (m *model) drainWhileWritesRise(written int64) (raised bool) {
	m.t.Helper()
	m.cfg.MovesPerBroker = DefaultMovesPerBroker
	for i := range 5 {
		m.add("t", i, 20*testRate, 1, 2, 3)
	}
	for step := 0; !m.status.Done; step++ {
		if step == 20_000 {
			m.t.Fatalf("with writes of %d the run does not end: %+v", written, m.status)
		}
		moving, ledBy := int64(len(m.inFlight())), map[NodeID]int64{}
		for _, p := range m.inFlight() { // A cancellation can change the preferred leader.
			ledBy[p.Leader]++
		}
		var writing int64
		if step >= 15 {
			writing = written
		}
		for i := range m.Partitions {
			m.Partitions[i].Size += writing
		}
		receivable := m.Brokers[3].Rates[FollowerSide]
		if receivable > testRate+5*written*5/4 {
			m.t.Fatalf("writes of %d have raised the rate to %d", written, receivable)
		}
		m.speed = func(p *Partition) int64 {
			sendable := m.Brokers[p.Leader-1].Rates[LeaderSide]/max(ledBy[p.Leader], 1) - 2*writing
			return max(min(sendable, receivable/max(moving, 1)), 0)
		}
		m.step()
		raised = raised || m.status.RateRaised
	}
	if len(m.Holders(2)) > 0 {
		m.t.Fatalf("with writes of %d the drain is given up: %+v", written, m.status)
	}
	m.wantNoThrottles()
	return raised
}

func TestADrainEndsAlthoughWritesRise(t *testing.T) {
	for _, percent := range []int64{5, 13, 15, 20, 33, 100, 1000} {
		raised := newModel(t, newCluster(4, 0), 2).drainWhileWritesRise(testRate / 100 * percent)
		if raised != (5*percent > 70) {
			t.Errorf("five partitions at %d%% of the throttle: raised is %v", percent, raised)
		}
	}
}

func TestMovesTakeTurnsIfWritesUseUpAFixedThrottle(t *testing.T) {
	for _, percent := range []int64{5, 7, 10, 20} {
		m := newModel(t, newCluster(4, 0), 2)
		m.Brokers[0].FileRates[LeaderSide] = testRate
		m.drainWhileWritesRise(testRate / 100 * percent)
	}
	m := newModel(t, newCluster(4, 0), 2)
	m.Brokers[3].FileRates[FollowerSide] = testRate
	m.drainWhileWritesRise(testRate / 3)
}
