package balance

import (
	"testing"
	"time"
)

func TestGrowth_AReturningReplicaIsNotAWrite(t *testing.T) {
	var g Growth
	complete, onlyPartialCopy := Partition{Size: 100 << 30, SizedReplicas: 1}, Partition{Size: 1 << 30}
	for i, p := range []Partition{complete, complete, onlyPartialCopy, complete} {
		g.Observe(time.Unix(int64(i), 0), &Cluster{Partitions: []Partition{p}})
	}
	if rate := g.rate(complete.ID); rate != 0 {
		t.Errorf("an idle partition would raise its leader's throttle by %d bytes per second", rate)
	}
}
