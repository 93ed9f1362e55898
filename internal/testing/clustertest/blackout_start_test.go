//go:build long

package clustertest

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
)

func TestBlackout_TwoSyncedNodesOfThreeServe(t *testing.T) {
	t.Parallel()
	for name, also := range map[string]func(*Cluster, []*Node){
		"intact": func(*Cluster, []*Node) {},
		"torn writes": func(c *Cluster, survivors []*Node) {
			for _, n := range survivors {
				b, err := vfs.ReadFile(n.Disk, firstSegmentOfT)
				c.must(err)
				c.must(vfs.WriteFile(n.Disk, firstSegmentOfT, slices.Concat(b, make([]byte, 300))))
			}
		},
		"second power loss": func(c *Cluster, survivors []*Node) {
			c.Start(survivors...)
			c.PowerOff(0, survivors...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Combined: 3, Properties: []string{syncEveryRecord}}, func(t *testing.T, c *Cluster) {
				c.CreateTopicOn("t", []int32{3, 2, 1}, "min.insync.replicas=2")
				c.Produce("t", 0, "a")
				c.Produce("t", 0, "b")
				c.PowerOff(0, c.Nodes...)
				survivors := c.Except(c.Node(3))
				also(c, survivors)
				c.Start(survivors...)
				c.AwaitISR("t", 0, 1, 2)
				c.Produce("t", 0, "c")
				wantValues(t, c.Consume("t", 0), "a", "b", "c")
			})
		})
	}
}

func TestBlackout_BrokersStartOneAtATimeByReadiness(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3, 4}, "flush.messages=1")
		c.Produce("t", 0, "a")
		for _, id := range []int32{4, 3} {
			c.PowerOff(0, c.Node(id))
			c.AwaitPartition("t", 0, func(p Partition) bool { return !slices.Contains(p.ISR, id) })
		}
		c.PowerOff(0, c.Node(2))
		for _, n := range c.Nodes[1:] {
			n.Start()
			c.Eventually(func(context.Context) error { return n.process.server.Ready() })
		}
		c.AwaitISR("t", 0, 2, 3, 4)
		wantValues(t, c.Consume("t", 0), "a")
	})
}

// A snapshot of a running node looks like a power loss, after which a synced node has lost nothing.
func TestBlackout_RestoredSnapshotDoesNotLeadAlone(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2, Properties: []string{syncEveryRecord}}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3})
		c.Produce("t", 0, "a")
		time.Sleep(10 * time.Second)
		snapshot := c.Node(2).Disk.AfterPowerLoss(KeepUnsynced)
		c.Produce("t", 0, "b")
		c.PowerOff(KeepUnsynced, c.Node(3))
		c.AwaitISR("t", 0, 2)
		c.PowerOff(KeepUnsynced, c.Node(2))
		c.Node(2).Disk = snapshot
		c.Node(2).Start()
		awaitLogged(c, c.Node(2), "partition waits for replicas that are down")
		c.Start()
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}
