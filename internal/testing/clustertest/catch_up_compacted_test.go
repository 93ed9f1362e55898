//go:build long

package clustertest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Node 3 has compacted the end of epoch 0 away, so it continues node 2's log with another epoch than node 4.
func TestCatchUp_CompactionIsNoDispute(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 3, Properties: []string{
		"log.cleaner.backoff.ms=500", "replica.high.watermark.checkpoint.interval.ms=3600000",
	}}
	Run(t, config, func(t *testing.T, cluster *Cluster) {
		c := compactedTopic{cluster}
		c.Node(4).Stop()
		c.Node(4).Properties = []string{"log.cleaner.enable=false"}
		c.Node(4).Start()
		c.CreateTopicOn("t", []int32{2, 3, 4}, "cleanup.policy=compact", "segment.ms=500",
			"min.cleanable.dirty.ratio=0", "min.insync.replicas=2")
		producer := c.Producer()
		c.put(producer, "first", "kept")
		time.Sleep(20 * time.Second)
		early := c.Node(2).Disk.AfterPowerLoss(1)
		c.put(producer, "key", "superseded")
		c.put(producer, "key", "superseded too")
		c.Node(2).Stop()
		awaitLeader(cluster, 3)
		c.Node(2).Start()
		c.AwaitISR("t", 0, 2, 3, 4)
		_, err := c.Admin().ElectLeaders(t.Context(), kadm.ElectPreferredReplica, nil)
		c.must(err)
		awaitLeader(cluster, 2)
		c.put(producer, "key", "latest")
		c.churn()
		c.awaitGone("superseded", 3)
		time.Sleep(20 * time.Second)
		c.PowerOff(1, c.Node(3), c.Node(4))
		c.AwaitISR("t", 0, 2)
		c.PowerOff(1, c.Node(2))
		c.Node(2).Disk = early
		time.Sleep(20 * time.Second)
		c.Start(c.Node(2), c.Node(3), c.Node(4))
		c.wantOn(2, map[string]string{"first": "kept", "key": "latest"})
	})
}
