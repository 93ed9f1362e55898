//go:build long

package clustertest

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/tiering"
)

func TestTiered_ALeaderWithoutItsOldestSegmentDeletesNoOtherCopy(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
		c.CreateTopicOn("t", []int32{2, 3}, "segment.ms=500", "remote.storage.enable=true",
			"remote.copy.lag.ms=3600000")
		for _, v := range []string{"a", "b", "c"} {
			c.Produce("t", 0, v)
			time.Sleep(time.Second)
		}
		c.Node(3).Stop()
		c.Node(2).Stop()
		removeSegmentFiles(c.Cluster, c.Node(2), 0)
		for _, id := range []int32{2, 3} {
			c.Node(id).Start()
			time.Sleep(30 * time.Second)
		}
		wantServedBy(t, c.Cluster, c.Node(3), []string{"a", "b", "c"})
	})
}
