//go:build long

package raft

import "testing"

func TestFoundingNeedsEveryPeerToAgree(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		c.start(1, 2)
		wantError(c, c.tryPropose(1, "x"), "member 3 does not answer", ErrNotApplied)
		agreed := c.config
		c.config.Peers = agreed.Peers[1:]
		c.start(3)
		wantError(c, c.tryPropose(1, "x"), "member 3 has the peers", ErrNotApplied)
		c.stop(3)
		c.config.Peers, c.config.Cluster = agreed.Peers, "other"
		c.start(3)
		wantError(c, c.tryPropose(1, "x"), `cluster "other"`, ErrNotApplied)
		c.stop(3)
		c.config = agreed
		c.start(3)
		c.propose(1, "x")
	})
}
