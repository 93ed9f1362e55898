//go:build long

package clustertest

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/kerr"
)

// The control planes. Only the first has lost directories (KIP-858).
const (
	currentKRaft  = "KRaft"
	oldKRaft      = "3.6-IV2"
	zooKeeperMode = "ZooKeeper"
)

// runOnControlPlanes is runWithTwoReplicas on each of the given control planes.
func runOnControlPlanes(t *testing.T, planes []string, test func(*testing.T, *Cluster)) {
	t.Helper()
	for _, plane := range planes {
		config := Config{Controllers: 1, Brokers: 2, Stopped: true}
		if plane == zooKeeperMode {
			config = Config{ZooKeepers: 1, Brokers: 3, Stopped: true}
		}
		t.Run(plane, func(t *testing.T) {
			Run(t, config, func(t *testing.T, c *Cluster) {
				for _, n := range c.Nodes {
					if plane == oldKRaft {
						n.Format.Release = plane
					}
				}
				if c.Start(c.Node(1)); plane == zooKeeperMode {
					c.ZKController()
				}
				c.Start(c.Nodes[1:]...)
				time.Sleep(time.Second) // until the controller knows the brokers
				fillTwoReplicas(c)
				test(t, c)
			})
		})
	}
}

// damageFollower damages node 3 and waits until it has left the ISR. It reaches its leader, but has no space
// for the repair.
func damageFollower(t *testing.T, c *Cluster) {
	t.Helper()
	c.Node(3).Faults().Fail(vfstest.OpWrite, firstSegment, 1, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
	editSegment(t, c.Node(3), firstSegment, corruptText("second"))
	c.AwaitISR("t", 0, 2)
}

func reassignToFollower(t *testing.T, c *Cluster) {
	t.Helper()
	_, err := c.Admin().AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {3}}})
	c.must(err)
}

// wantIntactOnFollower checks the records once the reassignment has removed the other copy.
func wantIntactOnFollower(t *testing.T, c *Cluster) {
	t.Helper()
	c.AwaitPartition("t", 0, func(p Partition) bool { return slices.Equal(p.Replicas, []int32{3}) })
	wantValues(t, c.Consume("t", 0), damageValues...)
}

func TestDamage_IsRememberedAcrossARestart(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*Cluster, *Node){
		"stop":      func(_ *Cluster, n *Node) { n.Stop() },
		"power cut": func(c *Cluster, n *Node) { c.PowerOff(LoseUnsynced, n) },
		"kill with an old high watermark": func(c *Cluster, n *Node) {
			n.Kill()
			c.must(n.Disk.Remove("/data/replication-offset-checkpoint"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			runOnControlPlanes(t, []string{currentKRaft, zooKeeperMode}, func(t *testing.T, c *Cluster) {
				damageFollower(t, c)
				reassignToFollower(t, c)
				n := c.Node(3)
				stop(c, n)
				time.Sleep(20 * time.Second) // until its session has expired
				n.Properties = append(n.Properties, "kalda.log.scrub.bytes.per.second=0")
				n.Start()
				wantIntactOnFollower(t, c)
			})
		})
	}
}

// The partition is idle, so a follower that merely stopped fetching would stay in the ISR.
func TestDamage_FollowerWithdrawsUntilItIsRepaired(t *testing.T) {
	t.Parallel()
	runOnControlPlanes(t, []string{oldKRaft, zooKeeperMode}, func(t *testing.T, c *Cluster) {
		damageFollower(t, c)
		reassignToFollower(t, c)
		time.Sleep(25 * time.Second)
		c.AwaitISR("t", 0, 2)
		c.Node(3).Faults().Clear()
		wantIntactOnFollower(t, c)
	})
}

func TestDamage_FollowerReturnsIfTheLeaderCannotRepairIt(t *testing.T) {
	t.Parallel()
	for name, loseRange := range map[string]func(*testing.T, *Cluster){
		"damaged": func(t *testing.T, c *Cluster) { editSegment(t, c.Node(2), firstSegment, corruptText("second")) },
		"deleted": func(t *testing.T, c *Cluster) {
			_, err := c.Admin().DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 2}}})
			c.must(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runOnControlPlanes(t, []string{currentKRaft, zooKeeperMode}, func(t *testing.T, c *Cluster) {
				damageFollower(t, c)
				loseRange(t, c)
				c.Node(3).Faults().Clear()
				c.AwaitISR("t", 0, 2, 3)
				c.Node(3).Stop()
				c.Node(3).Start()
				time.Sleep(15 * time.Second)
				for range 15 { // past the next attempt to repair
					time.Sleep(time.Second)
					if p := c.AwaitPartition("t", 0, func(Partition) bool { return true }); len(p.ISR) != 2 {
						t.Fatalf("the ISR is %v", p.ISR)
					}
					c.Produce("t", 0, "more")
				}
			})
		})
	}
}

// Without lost directories the leader cannot hand over by itself, so the manual says to restart it.
func TestDamage_RestartOfADamagedLeaderUnblocksItsFollower(t *testing.T) {
	t.Parallel()
	runOnControlPlanes(t, []string{oldKRaft, zooKeeperMode}, func(t *testing.T, c *Cluster) {
		c.Net.Partition("node2", "node3")
		time.Sleep(time.Second) // until the parked fetch is over
		wantOutcome(t, produceOnce(t, c.Node(2), 1, "uncommitted"), kerr.None)
		editSegment(t, c.Node(2), firstSegment, corruptText("uncommitted"))
		c.Net.Heal()
		time.Sleep(10 * time.Second) // until the leader has found the damage
		c.Node(2).Stop()
		c.Node(2).Start()
		awaitLeader(c, 3)
		c.Produce("t", 0, "next")
		c.AwaitConverged("t", 0)
		wantValues(t, c.Consume("t", 0), append(slices.Clone(damageValues), "next")...)
	})
}

func TestDamage_ALeaderInZooKeeperModeHandsOver(t *testing.T) {
	t.Parallel()
	runOnControlPlanes(t, []string{zooKeeperMode}, func(t *testing.T, c *Cluster) {
		c.Net.Partition("node2", "node3")
		time.Sleep(time.Second) // until the parked fetch is over
		wantOutcome(t, produceOnce(t, c.Node(2), 1, "uncommitted"), kerr.None)
		editSegment(t, c.Node(2), firstSegment, corruptText("uncommitted"))
		c.Net.Heal()
		awaitLeader(c, 3)
		c.Produce("t", 0, "next")
		c.AwaitConverged("t", 0)
	})
}
