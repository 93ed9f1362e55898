//go:build long

package clustertest

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/tiering"
)

// The folder of a topic that was tiered begins after its first leader epoch. A start must not take that for
// the loss of its oldest segments.
func TestTiered_ABrokerRestartsAfterTieringHasEnded(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 2, Properties: []string{
		"metadata.log.max.snapshot.interval.ms=5000", "log.dirs=/data,/two",
	}}
	for _, while := range []string{"running", "stopped", "idle", "moving"} {
		t.Run(while, func(t *testing.T) {
			runWithStore(t, config, func(t *testing.T, c tieredCluster) {
				c.CreateTopicOn(tiering.MetadataTopic, []int32{3}, "retention.ms=-1")
				c.CreateTopicOn("t", []int32{2}, "remote.storage.enable=true", "local.retention.ms=1000")
				c.addSegments("a")
				c.must(c.alter("remote.log.copy.disable=true", "local.retention.ms=-2"))
				c.Produce("t", 0, "b")
				n, to := c.Node(2), "/two"
				switch while {
				case "stopped":
					n.Stop()
				case "idle": // The log has not been read since the start.
					n.Stop()
					n.Start()
				case "moving":
					if countLocalSegments(n, to) > 0 {
						to = "/data"
					}
					c.setBrokerConfig("replica.alter.log.dirs.io.max.bytes.per.second", "100000", 2)
					for range 8 {
						c.Produce("t", 0, incompressible(900_000))
					}
					moveTo(c.Cluster, n, to)
					time.Sleep(3 * time.Second)
				}
				c.must(c.alter("remote.storage.enable=false", "remote.log.delete.on.disable=true"))
				c.must(c.alter("remote.log.delete.on.disable=false"))
				switch while {
				case "stopped":
					n.Start()
				case "moving":
					c.setBrokerConfig("replica.alter.log.dirs.io.max.bytes.per.second", "100000000", 2)
					awaitLogIn(c.Cluster, n, to)
				}
				time.Sleep(20 * time.Second) // The next snapshot does not show that the topic was tiered.
				for range 2 {
					n.Stop()
					n.Start()
					c.AwaitISR("t", 0, 2)
				}
				wantValues(t, c.shortValues(), "b")
			})
		})
	}
}
