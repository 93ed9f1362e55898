//go:build long

package balance

import (
	"math/rand/v2"
	"testing"
)

func TestRunsOnDisksNearTheLimitEndAndKeepAmpleRoom(t *testing.T) {
	eachSeed(t, 50, func(t *testing.T, r *rand.Rand) {
		c := mixedCluster(r, 3*r.IntN(2))
		for i := range c.Brokers {
			c.Brokers[i].Disks = diskAt(1<<(39+r.IntN(3)), 76+r.Int64N(18))
		}
		c.Brokers[0].Drain = r.IntN(3) == 0
		m := newModel(t, c)
		m.speed = func(p *Partition) int64 {
			left := without(p.Adding, p.ISR)
			c.use(left[:1], p.Size)
			if room, _ := c.Brokers[left[0]-1].room(90); room < 0 {
				t.Fatalf("%v is copied to %+v", p.ID, c.Brokers[left[0]-1])
			}
			if len(left) == 1 {
				c.use(p.Removing, -p.Size)
			}
			return p.Size
		}
		for runs := 0; len(NewPlan(c, defaultGoals).Moves) > 0; runs++ {
			if runs == 10 {
				t.Fatalf("still moving after %d copies", m.copies)
			}
			m.restartExecutor()
			m.step()
			m.finish()
		}
	})
}
