package balance

import (
	"time"

	"github.com/kalda/kalda/internal/format/ident"
)

// growthWindow is the time over which Growth averages.
const growthWindow = 10 * time.Second

// Growth estimates from successive views how fast each partition is written. The zero value is ready to use.
type Growth struct {
	observedAt time.Time
	partitions map[ident.TopicPartition]partitionGrowth // those of the last view that were not empty
}

type partitionGrowth struct {
	size     int64
	replicas int           // Partition.SizedReplicas
	rate     float64       // bytes per second
	measured time.Duration // for how long, up to growthWindow
}

// Observe takes the next view. An interval in which a log shrank does not count: retention, compaction or
// tiering has hidden what was written in it. Nor does one that begins at zero, which may mean unknown, or
// one in which a replica has returned, whose log may be far larger than the others.
func (g *Growth) Observe(now time.Time, c *Cluster) {
	elapsed := now.Sub(g.observedAt)
	next := make(map[ident.TopicPartition]partitionGrowth, len(g.partitions))
	for i := range c.Partitions {
		p := &c.Partitions[i]
		if p.Size == 0 {
			continue
		}
		estimate, known := g.partitions[p.ID]
		if known && elapsed > 0 && p.Size >= estimate.size && p.SizedReplicas <= estimate.replicas {
			estimate.measured = min(estimate.measured+elapsed, growthWindow)
			weight := min(elapsed.Seconds()/estimate.measured.Seconds(), 1)
			latest := float64(p.Size-estimate.size) / elapsed.Seconds()
			estimate.rate += weight * (latest - estimate.rate)
		}
		estimate.size, estimate.replicas = p.Size, p.SizedReplicas
		next[p.ID] = estimate
	}
	g.observedAt, g.partitions = now, next
}

func (g *Growth) rate(id ident.TopicPartition) int64 { return int64(g.partitions[id].rate) }
