package raft

import (
	"testing"
	"time"
)

func TestProgress(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		c.startLedByOne()
		c.config.Peers = firstMembers(4)
		c.start(4)
		time.Sleep(time.Second)
		c.stop(3)
		c.propose(1, numbered(7)...)
		time.Sleep(5 * time.Second)
		for _, asked := range []int{1, 2, 4} {
			members, err := c.nodes[asked].Progress(c.ctx())
			if len(members) != 4 {
				c.Fatal(members, err)
			}
			for i, lag := range []uint64{0, 0, 7, 0} {
				got := members[i]
				want := Progress{i + 1, i < 3, i == 0, c.nodes[1].Status().LastIndex - lag, lag, got.LastFetch}
				if silent := time.Since(got.LastFetch) > time.Second; got != want || silent != (lag > 0) {
					c.Errorf("got %+v, want %+v", got, want)
				}
			}
		}
		c.must(c.nodes[1].TransferLeadership(c.ctx(), 2))
		members, err := c.nodes[1].Progress(c.ctx())
		c.must(err)
		if p := members[2]; p.MatchIndex != 0 || !p.LastFetch.IsZero() {
			c.Errorf("the new leader has never heard of member 3, but reports %+v", p)
		}
	})
}
