//go:build long

package clustertest

import "testing"

func TestDecommissionRemovesAVoterThatHasJoinedAgain(t *testing.T) {
	t.Parallel()
	config := Config{Combined: 4, Dynamic: true, Properties: []string{"controller.quorum.auto.join.enable=true"}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		run := c.startBalancing("decommission 4")
		run.awaitOutput("Stop it now")
		for _, n := range c.Nodes { // The command misses the restart.
			c.Net.Partition(ClientHost, n.Host)
		}
		c.Node(4).Stop()
		c.Node(4).Start()
		c.Net.Heal()
		c.awaitVoters(c.Nodes...)
		c.Node(4).Stop()
		run.wantExit(0, "is no longer registered")
		c.awaitVoters(c.Node(1), c.Node(2), c.Node(3))
	})
}
