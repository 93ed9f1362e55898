//go:build long

package clustertest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/kerr"
)

// 3 leaves the ISR for lack of space, and stays eligible until the backlog is committed without it.
func TestFullDisk_LeaderRestartKeepsABacklogThatALowerMinISRCommitted(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=2")
		c.Produce("t", 0, "committed")
		leader, full := c.Node(2), c.Node(3)
		full.Disk.SetLimit(vfs.Usage{Bytes: full.Disk.Usage().Bytes})
		for range 3 {
			if code := produceOnce(t, leader, 1, incompressible(600_000)); code != kerr.None {
				t.Fatal(code)
			}
			time.Sleep(time.Minute)
		}
		c.AwaitISR("t", 0, leader.ID)
		lower := []kadm.AlterConfig{{Name: "min.insync.replicas", Value: new("1")}}
		_, err := c.Admin().AlterTopicConfigs(t.Context(), lower, "t")
		c.must(err)
		time.Sleep(time.Second)
		leader.Stop()
		time.Sleep(10 * time.Second)
		leader.Start()
		time.Sleep(time.Minute)
		full.Disk.SetLimit(vfs.Usage{})
		c.AwaitISR("t", 0, leader.ID, full.ID)
		c.AwaitConverged("t", 0)
		if got := len(c.Consume("t", 0)); got != 4 {
			t.Errorf("%d of 4 acknowledged records remain after a clean restart of their leader", got)
		}
	})
}

// 3 runs, and has nothing that 2 lacks. Its full disk must not keep 2 from leading after a power loss.
func TestFullDisk_CatchUpHearsAFullFollower(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3})
		c.Produce("t", 0, "committed")
		leader, full := c.Node(2), c.Node(3)
		full.Disk.SetLimit(vfs.Usage{Bytes: full.Disk.Usage().Bytes})
		c.Produce("t", 0, incompressible(600_000))
		time.Sleep(time.Minute)
		c.PowerOff(1, leader)
		time.Sleep(30 * time.Second)
		leader.Start()
		time.Sleep(5 * time.Minute)
		if code := produceOnce(t, leader, -1, "later"); code != kerr.None {
			t.Errorf("five minutes after the leader's start, with all replicas running: %v", code)
			full.Disk.SetLimit(vfs.Usage{})
			time.Sleep(time.Minute)
			t.Logf("once the follower has space: %v", produceOnce(t, leader, -1, "later"))
		}
	})
}

// The leader has lost a committed record, and only a follower on a full disk has it.
func TestFullDisk_CatchUpCopiesFromAFullFollower(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3})
		c.Produce("t", 0, "a")
		time.Sleep(20 * time.Second)
		leader, full := c.Node(2), c.Node(3)
		early := leader.Disk.AfterPowerLoss(1)
		c.Produce("t", 0, "b")
		full.Disk.SetLimit(vfs.Usage{Bytes: full.Disk.Usage().Bytes})
		produceOnce(t, leader, 1, incompressible(600_000))
		time.Sleep(time.Minute)
		c.PowerOff(1, leader)
		leader.Disk = early
		time.Sleep(30 * time.Second)
		leader.Start()
		time.Sleep(time.Minute)
		if code := produceOnce(t, leader, -1, "c"); code != kerr.None {
			t.Fatal(code)
		}
		wantValues(t, c.Consume("t", 0), "a", "b", "c")
	})
}
