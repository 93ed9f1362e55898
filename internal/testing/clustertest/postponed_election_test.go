//go:build long

package clustertest

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// electUncleanlyOnce asks for one unclean election of t-0, as an operator does.
func electUncleanlyOnce(c *Cluster) {
	c.Eventually(func(ctx context.Context) error {
		r, err := c.Admin().ElectLeaders(ctx, kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
		return errors.Join(err, r["t"][0].Err)
	})
}

// loseISRBesideUnopenedLog leaves 2 running without its log, 4 running out of sync, and the leader 3 dead.
func loseISRBesideUnopenedLog(c *Cluster) {
	c.CreateTopicOn("t", []int32{2, 3, 4})
	c.Produce("t", 0, "a")
	restartWithUnopenedLog(c, c.Node(2), syscall.EMFILE)
	c.Node(4).Stop()
	c.AwaitISR("t", 0, 3)
	c.Node(3).Kill()
	time.Sleep(time.Minute)
	c.Node(4).Start()
}

func TestPostponedLog_DoesNotWinAnUncleanElection(t *testing.T) {
	t.Parallel()
	for name, elect := range map[string]func(*testing.T, *Cluster){
		"operator": func(_ *testing.T, c *Cluster) { electUncleanlyOnce(c) },
		"config":   allowUncleanElection,
	} {
		t.Run(name, func(t *testing.T) {
			runInAllModes(t, func(t *testing.T, c *Cluster) {
				loseISRBesideUnopenedLog(c)
				elect(t, c)
				time.Sleep(6 * time.Minute)
				c.Node(3).Start()
				c.AwaitISR("t", 0, 3, 4)
				c.Produce("t", 0, "b")
				c.Node(2).Faults().Clear()
				wantLog(t, c, "a", "b")
			})
		})
	}
}

func TestPostponedLog_OfTheLastLeaderAllowsAnUncleanElection(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3, 4})
		c.Produce("t", 0, "a")
		c.Node(4).Stop()
		c.Node(3).Stop()
		restartWithUnopenedLog(c, c.Node(2), syscall.EMFILE)
		c.Start(c.Node(3), c.Node(4))
		electUncleanlyOnce(c)
		c.Produce("t", 0, "b")
		c.Node(2).Faults().Clear()
		wantLog(t, c, "a", "b")
	})
}

func TestPostponedLog_OfTheLastLeaderLeadsWhenItOpens(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3, 4})
		c.Node(4).Stop()
		c.Node(3).Stop()
		c.Produce("t", 0, "a")
		restartWithUnopenedLog(c, c.Node(2), syscall.EMFILE)
		restartWithUnopenedLog(c, c.Node(2), syscall.EMFILE)
		c.Start(c.Node(3), c.Node(4))
		c.Node(2).Faults().Clear()
		c.Produce("t", 0, "b")
		wantLog(t, c, "a", "b")
	})
}
