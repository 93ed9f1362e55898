package clustertest

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// restartWithUnopenedLog kills a broker and starts it while the recovery of t-0 fails with cause.
func restartWithUnopenedLog(c *Cluster, n *Node, cause error) {
	c.t.Helper()
	n.Kill()
	n.Launch()
	n.Faults().Fail(vfs.OpOpen, "t-0/00000000000000000000.index", 1, vfs.Fault{Err: cause, Forever: true})
	awaitLogged(c, n, "cannot open a log yet")
	c.must(n.AwaitStarted())
	time.Sleep(2 * time.Minute)
	if n.Server().Ready() == nil {
		c.t.Error("a broker with an unopened log is ready")
	}
}

func TestPostponedLog_OpensWhenTheErrorEnds(t *testing.T) {
	for _, cause := range []error{syscall.ENOSPC, syscall.EMFILE} {
		for _, replicas := range [][]int32{{2}, {2, 3}, {3, 2}} {
			t.Run(fmt.Sprint(cause, replicas), func(t *testing.T) {
				runInAllModes(t, func(t *testing.T, c *Cluster) {
					n := c.Node(2)
					c.CreateTopicOn("t", replicas)
					c.Produce("t", 0, "a")
					restartWithUnopenedLog(c, n, cause)
					if len(replicas) > 1 {
						c.Produce("t", 0, "b")
					}
					n.Faults().Clear()
					if len(replicas) == 1 {
						c.Produce("t", 0, "b")
					} else {
						c.AwaitISR("t", 0, 2, 3)
						c.Node(3).Stop()
					}
					c.Eventually(func(context.Context) error { return n.Server().Ready() })
					wantValues(t, c.Consume("t", 0), "a", "b")
				})
			})
		}
	}
}

func TestPostponedLog_IsDeletedWithItsTopic(t *testing.T) {
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		c.CreateTopicOn("t", []int32{2})
		c.Produce("t", 0, "old")
		restartWithUnopenedLog(c, n, syscall.EMFILE)
		_, _ = c.Admin().DeleteTopic(t.Context(), "t") // In ZooKeeper mode it waits for the log, and times out.
		n.Faults().Clear()
		c.Eventually(func(context.Context) error {
			if left, _ := n.Segments("t", 0); len(left) > 0 {
				return errors.New("the log is still there")
			}
			return n.Server().Ready()
		})
		time.Sleep(10 * time.Second)
		c.CreateTopicOn("t", []int32{2})
		c.Produce("t", 0, "new")
		wantValues(t, c.Consume("t", 0), "new")
	})
}
