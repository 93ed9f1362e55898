package balance

import "testing"

// drainWhileWritesRise moves five partitions from broker 2 to broker 4. Their writes begin when all are in
// flight. Both throttles count as Kafka's do. It reports the step in which a move first ended or
// was cancelled.
func (m *model) drainWhileWritesRise(written int64) (firstEnd int) {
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
		if receivable > m.cfg.Owner.markedRate(testRate) {
			m.t.Fatalf("writes of %d have raised the rate to %d", written, receivable)
		}
		m.speed = func(p *Partition) int64 {
			sendable := m.Brokers[p.Leader-1].Rates[LeaderSide]/max(ledBy[p.Leader], 1) - 2*writing
			return max(min(sendable, receivable/max(moving, 1)), 0)
		}
		m.step()
		if firstEnd == 0 && int64(len(m.inFlight())) < moving {
			firstEnd = step
		}
	}
	if len(m.Holders(2)) > 0 {
		m.t.Fatalf("with writes of %d the drain is given up: %+v", written, m.status)
	}
	if len(m.failures) > 0 { // Bursts of writes would use up the attempts.
		m.t.Errorf("making way counts as a failure: %v", m.failures)
	}
	m.wantNoThrottles()
	return firstEnd
}

func TestADrainEndsWithinItsThrottleAlthoughWritesRise(t *testing.T) {
	// The model has no retention. At higher rates, the logs that wait outgrow its number of steps.
	for _, percent := range []int64{5, 13, 15, 17, 20, 33, 50} {
		newModel(t, newCluster(4, 0), 2).drainWhileWritesRise(testRate / 100 * percent)
	}
}

func TestSmallCopiesMakeWayBeforeTheDownTimeout(t *testing.T) {
	m := newModel(t, newCluster(4, 0), 2)
	m.cfg.DownTimeout = DefaultDownTimeout
	if step := m.drainWhileWritesRise(testRate / 3); step > 60 {
		t.Errorf("the first move made way in step %d", step)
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
