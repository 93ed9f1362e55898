package balance

import (
	"testing"
	"time"
)

func diskAt(capacity, percent int64) []Disk { return []Disk{{capacity, capacity / 100 * percent}} }

func TestOnlyHarmlessMovesPassTheDiskLimit(t *testing.T) {
	const mb, gb, large = 1 << 20, 1 << 30, 250 << 30
	for name, test := range map[string]struct {
		from, to []Disk // a source without disks is drained
		size     int64
		copies   int
	}{
		"empty replicas, within the margin": {diskAt(gb, 10), diskAt(gb, 84), 0, 2},
		"a few bytes, above the limit":      {diskAt(large, 10), diskAt(large, 87), 1000, 2},
		"equally full, within the margin":   {diskAt(large, 84), diskAt(large, 84), 20 * mb, 2},
		"equally full, above the limit":     {diskAt(large, 87), diskAt(large, 87), 20 * mb, 2},
		"less full than the source":         {diskAt(large, 97), diskAt(large, 84), 5 * gb, 2},
		"a drain of little data":            {nil, diskAt(large, 87), gb, 4},
		"a drain that runs out of room":     {nil, diskAt(large, 89), gb, 2},
		"a drain of much data":              {nil, diskAt(large, 0), 55 * gb, 3},
		"fuller than the source":            {diskAt(large, 80), diskAt(large, 86), 20 * mb, 0},
		"nearly full":                       {diskAt(large, 99), diskAt(large, 91), 0, 0},
		"few bytes free":                    {diskAt(gb, 99), diskAt(gb, 86), 0, 0},
	} {
		c := newCluster(1, 0)
		c.addTopic("t", 4, 1, 0, sized(test.size))
		c.addBrokers(1, 0)
		c.Brokers[0].Disks, c.Brokers[0].Drain, c.Brokers[1].Disks = test.from, test.from == nil, test.to
		m := newModel(t, c)
		m.speed = func(p *Partition) int64 {
			c.use(p.Adding, p.Size)
			c.use(p.Removing, -p.Size)
			return p.Size
		}
		began := m.now
		m.finish()
		if m.copies != test.copies {
			t.Errorf("%s: %d copies, want %d: %+v", name, m.copies, test.copies, m.status)
		}
		if test.size < gb && m.now.Sub(began) > time.Minute {
			t.Errorf("%s: the run waited for the deletion of small replicas", name)
		}
	}
}
