//go:build long

package clustertest

import (
	"testing"
	"time"
)

func TestEmptyVoter_ElectsNoLaggingVoterWhileTheClusterRestarts(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3}, func(t *testing.T, c *Cluster) {
		complete := c.ActiveController()
		lagging, wiped := c.Except(complete)[0], c.Except(complete)[1]
		lagging.Stop()
		c.CreateTopicOn("kept", []int32{complete.ID})
		c.Produce("kept", 0, "a")
		complete.Kill()
		wiped.Kill()
		wiped.Wipe()
		wiped.Launch()
		lagging.Launch()
		time.Sleep(7 * time.Second)
		complete.Start()
		wantKept(t, c)
	})
}

func TestEmptyVoter_VotesIfAnotherNeverReturns(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("kept", []int32{1})
		c.Produce("kept", 0, "a")
		for _, n := range c.Except() {
			n.Kill()
		}
		c.Node(2).Wipe()
		c.Start(c.Node(1), c.Node(2))
		wantKept(t, c)
	})
}
