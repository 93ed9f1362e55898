//go:build long

package raft

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestReplayingMemberDoesNotKeepTheLeadership(t *testing.T) {
	for _, size := range []int{1, MaxCommandSize} { // The large commands exceed the applier's backlog.
		for slow := 2; slow <= 3; slow++ {
			withCluster(t, 3, func(c *cluster) {
				c.startLedByOne()
				c.propose(1, slices.Repeat([]string{strings.Repeat("x", size)}, 6)...)
				c.stop(slow)
				c.template.delay = time.Minute
				c.start(slow)
				time.Sleep(time.Second)
				wantError(c, c.nodes[1].TransferLeadership(c.ctx(), slow), "has not caught up", ErrNotApplied)
				c.stop(1)
				c.propose(2, "a")
				c.propose(3, "b")
			})
		}
	}
}
