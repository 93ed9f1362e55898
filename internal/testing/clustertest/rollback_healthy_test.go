//go:build long

package clustertest

import (
	"testing"
	"time"
)

// Snapshots and retention pass the batches that the brokers have recorded, one of them while it is down.
func TestRollback_IsNotSuspectedInAnIdleCluster(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 3, Brokers: 2, Properties: []string{
		"metadata.log.max.snapshot.interval.ms=20000", "metadata.log.segment.ms=10000",
		"metadata.max.retention.ms=10000",
	}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		running, restarted := c.Nodes[3], c.Nodes[4]
		c.CreateTopicOn("t", []int32{running.ID, restarted.ID})
		for range 2 {
			restarted.Kill()
			time.Sleep(2 * time.Minute)
			leader := c.ActiveController()
			leader.Kill()
			restarted.Start()
			leader.Start()
			c.Produce("t", 0, "a")
			c.AwaitISR("t", 0, running.ID, restarted.ID)
		}
		if !running.Running() {
			t.Error("the broker has stopped")
		}
	})
}
