package clustertest

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/tiering"
)

// The folder of a topic that was tiered begins after its first leader epoch. A start must not take that for
// the loss of its oldest segments.
func TestTiered_ABrokerRestartsAfterTieringHasEnded(t *testing.T) {
	for name, stopped := range map[string]bool{"while it runs": false, "while it is stopped": true} {
		t.Run(name, func(t *testing.T) {
			properties := []string{"metadata.log.max.snapshot.interval.ms=5000"}
			config := Config{Controllers: 1, Brokers: 2, Properties: properties}
			runWithStore(t, config, func(t *testing.T, c tieredCluster) {
				c.CreateTopicOn(tiering.MetadataTopic, []int32{3}, "retention.ms=-1")
				c.CreateTopicOn("t", []int32{2}, "remote.storage.enable=true", "local.retention.ms=1000")
				c.addSegments("a")
				c.must(c.alter("remote.log.copy.disable=true", "local.retention.ms=-2"))
				c.Produce("t", 0, "b")
				n := c.Node(2)
				if stopped {
					n.Stop()
				}
				c.must(c.alter("remote.storage.enable=false", "remote.log.delete.on.disable=true"))
				c.must(c.alter("remote.log.delete.on.disable=false"))
				if stopped {
					n.Start()
				}
				time.Sleep(20 * time.Second) // The next snapshot does not show that the topic was tiered.
				for range 2 {
					n.Stop()
					n.Start()
					c.AwaitISR("t", 0, 2)
				}
				wantValues(t, c.Consume("t", 0), "b")
			})
		})
	}
}
