//go:build long

package balance

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestRunsEndEvenAfterInterruptionsAndRestarts(t *testing.T) {
	eachSeed(t, 100, func(t *testing.T, r *rand.Rand) {
		c := newCluster(3, 0)
		c.addTopic("a", 10+r.IntN(20), 3, 0, func() int64 { return r.Int64N(1000) })
		c.addTopic("b", 1+r.IntN(20), 2, 1, func() int64 { return r.Int64N(1000) })
		c.addBrokers(2, 0)
		m, least := newModel(t, c), c.leastCopies()
		if r.IntN(4) == 0 {
			m.cfg.Rate = 0
		}
		for range 3 {
			m.restartExecutor()
			m.steps(2 + r.IntN(10))
			victim := NodeID(1 + r.IntN(5))
			m.kill(victim)
			m.steps(r.IntN(20))
			m.revive(victim)
		}
		m.finish()
		m.wantEven(t)
		if m.wantNoThrottles(); m.cancels > 0 || m.copies*10 > least*12 {
			t.Errorf("%d copies where %d could do; %d cancelled", m.copies, least, m.cancels)
		}
	})
}

func TestAThrottleListNeverExceedsWhatControllersAccept(t *testing.T) {
	c := newCluster(3, 0)
	c.addTopic("t", 1500, 3, 0, func() int64 { return int64(len(c.Partitions) % 300) })
	c.addBrokers(1, 0)
	m := newModel(t, c, 3)
	m.cfg.MovesPerBroker = 1000
	for steps := 0; !m.status.Done; steps++ {
		before := m.Throttled["t"]
		lengths := listBytes{len(strings.Join(before[0], ",")), len(strings.Join(before[1], ","))}
		m.step()
		for _, l := range m.last.Throttle.Lists {
			if n := lengths[l.Side] + 1 + len(strings.Join(l.Entries, ",")); n > 32_767 || steps > 50 {
				t.Fatalf("a list has %d bytes in step %d", n, steps)
			}
		}
	}
	if m.wantNoThrottles(); len(m.Holders(3)) > 0 {
		t.Errorf("broker 3 holds %v with the status %+v; want it drained", m.Holders(3), m.status)
	}
}
