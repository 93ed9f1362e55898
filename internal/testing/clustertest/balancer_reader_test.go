//go:build long

package clustertest

import (
	"testing"
	"time"
)

// The balancer reads from broker 2, whose slow directory keeps it from learning that broker 5 is fenced.
func TestTheBalancerLeavesAReaderWithOutdatedMetadata(t *testing.T) {
	t.Parallel()
	Run(t, withBalancer(Config{Controllers: 1, Brokers: 4}), func(t *testing.T, c *Cluster) {
		for topic, broker := range map[string]int32{"z": 2, "a": 3, "b": 4, "c": 5} {
			c.CreateTopicOn(topic, []int32{broker})
			c.Produce(topic, 0, "x")
		}
		time.Sleep(20 * time.Second)
		resume := make(chan struct{})
		defer close(resume)
		c.stallMetadata(2, resume)
		time.Sleep(2 * time.Second)
		c.Node(5).Kill()
		if time.Sleep(5 * time.Minute); c.logged("counts as dead") == 0 {
			t.Error("broker 5 does not count as dead")
		}
	})
}
