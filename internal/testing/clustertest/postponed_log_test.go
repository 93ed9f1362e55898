//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// restartWithUnopenedLog kills a broker and starts it while the recovery of t-0 fails with cause.
func restartWithUnopenedLog(c *Cluster, n *Node, cause error) {
	c.t.Helper()
	n.Kill()
	n.LaunchFailing(vfstest.OpOpen, "t-0/00000000000000000000.index", 1, vfstest.Fault{Err: cause, Forever: true})
	awaitLogged(c, n, "cannot open a log yet")
	c.must(n.AwaitStarted())
	time.Sleep(2 * time.Minute)
	if n.Server().Ready() == nil {
		c.t.Error("a broker with an unopened log is ready")
	}
}

func TestPostponedLog_OpensWhenTheErrorEnds(t *testing.T) {
	t.Parallel()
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
	t.Parallel()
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

// holdLateOpen ends the error of restartWithUnopenedLog, and keeps the next attempt waiting for the disk.
func holdLateOpen(c *Cluster, n *Node) (resume func()) {
	held, resume := context.WithCancel(c.t.Context())
	n.Faults().ClearRules()
	n.Faults().Fail(vfstest.OpOpen, "t-0/00000000000000000000.index", 1, vfstest.Fault{Until: held.Done()})
	time.Sleep(2 * time.Second)
	return resume
}

func TestPostponedLog_TakesAConfigThatChangesWhileItOpens(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		c.CreateTopicOn("t", []int32{2}, "retention.ms=600000")
		c.Produce("t", 0, "a")
		restartWithUnopenedLog(c, n, syscall.EMFILE)
		resume := holdLateOpen(c, n)
		keep := []kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}
		_, err := c.Admin().AlterTopicConfigs(t.Context(), keep, "t")
		c.must(err)
		time.Sleep(2 * time.Second)
		resume()
		c.Produce("t", 0, "b")
		time.Sleep(20 * time.Minute)
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

func TestPostponedLog_HoldsUpNoOtherPartitionWhileItOpens(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		c.CreateTopicOn("t", []int32{2})
		c.CreateTopicOn("u", []int32{3, 2})
		c.Produce("t", 0, "a")
		restartWithUnopenedLog(c, n, syscall.EMFILE)
		c.AwaitISR("u", 0, 2, 3)
		defer holdLateOpen(c, n)()
		c.Node(3).Stop()
		c.Produce("u", 0, "b")
	})
}

func TestPostponedLog_IsDeletedWhileItOpens(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		c.CreateTopicOn("t", []int32{2})
		c.Produce("t", 0, "old")
		restartWithUnopenedLog(c, n, syscall.EMFILE)
		time.AfterFunc(5*time.Second, holdLateOpen(c, n))
		_, _ = c.Admin().DeleteTopic(t.Context(), "t")
		time.Sleep(time.Minute)
		c.CreateTopicOn("t", []int32{2})
		c.Produce("t", 0, "new")
		wantValues(t, c.Consume("t", 0), "new")
		c.must(n.Server().Ready())
	})
}

// Below min.insync.replicas the high watermark does not advance, so only the checkpoint can restore it.
func TestPostponedLog_KeepsItsHighWatermark(t *testing.T) {
	t.Parallel()
	runInMode(t, modeELR, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=2")
		c.Produce("t", 0, "a")
		c.Node(3).Stop()
		time.Sleep(time.Minute)
		restartCleanlyWithUnopenedLog(c, n)
		n.Stop()
		n.Start()
		wantValues(t, c.Consume("t", 0), "a")
	})
}

// restartCleanlyWithUnopenedLog stops a broker and starts it without a descriptor to list the folder of t-0.
func restartCleanlyWithUnopenedLog(c *Cluster, n *Node) {
	c.t.Helper()
	n.Stop()
	n.LaunchFailing(vfstest.OpReadDir, "/t-0", 2, vfstest.Fault{Err: syscall.EMFILE, Forever: true})
	awaitLogged(c, n, "cannot open a log yet")
	c.must(n.AwaitStarted())
	time.Sleep(time.Minute)
}

// restartAllWithUnopenedLog leaves 2 with an unopened log. 3, which is in the ELR, and 4 are down.
func restartAllWithUnopenedLog(c *Cluster) {
	c.CreateTopicOn("t", []int32{2, 3, 4}, "min.insync.replicas=2")
	c.Produce("t", 0, "a")
	time.Sleep(time.Minute)
	c.Node(4).Stop()
	c.Node(3).Stop()
	restartCleanlyWithUnopenedLog(c, c.Node(2))
}

func TestPostponedLog_YieldsToAnEligibleReplica(t *testing.T) {
	t.Parallel()
	runInMode(t, modeELR, func(t *testing.T, c *Cluster) {
		restartAllWithUnopenedLog(c)
		c.Start(c.Node(3), c.Node(4))
		c.Produce("t", 0, "b")
		c.Node(2).Faults().Clear()
		c.AwaitISR("t", 0, 2, 3, 4)
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

func TestPostponedLog_LeadsIfTheEligibleReplicaStaysDown(t *testing.T) {
	t.Parallel()
	runInMode(t, modeELR, func(t *testing.T, c *Cluster) {
		restartAllWithUnopenedLog(c)
		c.Start(c.Node(4))
		c.Node(2).Faults().Clear()
		c.Produce("t", 0, "b")
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

func TestPostponedLog_OfACoordinator(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		c.CreateTopicOn("__consumer_offsets", []int32{2}, "cleanup.policy=compact")
		c.CreateTopicOn("t", []int32{3})
		var o kadm.Offsets
		o.AddOffset("t", 0, 7, -1)
		c.Eventually(func(ctx context.Context) error { return c.Admin().CommitAllOffsets(ctx, "g", o) })
		n.Kill()
		const index = "offsets-0/00000000000000000000.index"
		n.LaunchFailing(vfstest.OpOpen, index, 1, vfstest.Fault{Err: syscall.EMFILE, Forever: true})
		awaitLogged(c, n, "cannot open a log yet")
		c.must(n.AwaitStarted())
		time.Sleep(time.Minute)
		n.Faults().Clear()
		c.Eventually(func(ctx context.Context) error {
			r, err := c.Admin().FetchOffsets(ctx, "g")
			if err == nil && r["t"][0].At != 7 {
				t.Fatalf("got %+v", r)
			}
			return err
		})
	})
}
