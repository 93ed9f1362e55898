//go:build long

package clustertest

import (
	"strings"
	"testing"
	"time"
)

func TestABrokerThatRefusesConnectionsAndSendsHeartbeatsIsNotFenced(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 3, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{4, 5})
		for _, n := range c.Except(c.Node(4)) {
			c.Net.Refuse(n.Host, "node4")
		}
		time.Sleep(20 * time.Second)
		c.ActiveController().Kill() // Its successor has been refused as well.
		time.Sleep(20 * time.Second)
		if strings.Contains(c.log.text(""), "fencing") {
			t.Error("a live broker was fenced")
		}
	})
}

// For an instant, a live broker whose connections are all cut looks exactly like a dead one.
func TestEarlyFencingNeverCausesAnUncleanElection(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "unclean.leader.election.enable=true")
		c.Produce("t", 0, "first")
		c.Net.Refuse("node3", "node2")
		c.Produce("t", 0, "second")
		c.AwaitISR("t", 0, 2)
		c.Net.Refuse("node1", "node2")
		c.Net.Reset("node1", "node2")
		time.Sleep(20 * time.Second)
		c.Net.Heal()
		c.AwaitConverged("t", 0)
		wantValues(t, c.Consume("t", 0), "first", "second")
	})
}
