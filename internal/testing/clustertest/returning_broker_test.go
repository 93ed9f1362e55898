//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/disk/vfs"
)

func runWithThreeBrokers(t *testing.T, test func(t *testing.T, c *Cluster, first, second, third *Node)) {
	for mode, config := range map[string]Config{"KRaft": {Controllers: 1}, modeZooKeeper: {ZooKeepers: 1}} {
		config.Brokers = 3
		t.Run(mode, func(t *testing.T) {
			Run(t, config, func(t *testing.T, c *Cluster) {
				brokers := c.Nodes[config.Controllers:]
				test(t, c, brokers[0], brokers[1], brokers[2])
			})
		})
	}
}

func TestAbsence_PowerLossDoesNotWaitForAReplicaThatLeftEarlier(t *testing.T) {
	t.Parallel()
	runWithThreeBrokers(t, func(t *testing.T, c *Cluster, n, gone, _ *Node) {
		c.CreateTopicOn("t", []int32{n.ID, gone.ID}, "min.insync.replicas=1")
		c.CreateTopicOn("idle", []int32{gone.ID, n.ID}, "min.insync.replicas=1")
		c.Produce("t", 0, "a")
		c.Produce("idle", 0, "a")
		gone.Kill()
		c.Produce("t", 0, "b")
		for range 2 {
			time.Sleep(15 * time.Second)
			c.PowerOff(LoseUnsynced, n)
			time.Sleep(time.Minute)
			n.Start()
			wantValues(t, c.Consume("t", 0), "a", "b")
			wantValues(t, c.Consume("idle", 0), "a")
		}
	})
}

func TestAbsence_OutlastsMetadataSnapshots(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		n := c.Add(3, Broker, "metadata.log.max.snapshot.interval.ms=60000")
		n.Start()
		c.CreateTopicOn("t", []int32{3, 2}, "min.insync.replicas=1")
		c.Produce("t", 0, "a")
		c.Node(2).Stop()
		time.Sleep(150 * time.Second)
		c.PowerOff(LoseUnsynced, n)
		n.Start()
		wantValues(t, c.Consume("t", 0), "a")
	})
}

func TestAbsence_FormerFollowerDoesNotWaitEither(t *testing.T) {
	t.Parallel()
	runWithThreeBrokers(t, func(t *testing.T, c *Cluster, leader, follower, gone *Node) {
		c.CreateTopicOn("t", []int32{leader.ID, follower.ID, gone.ID}, "min.insync.replicas=2")
		c.Produce("t", 0, "a")
		gone.Stop()
		time.Sleep(2 * time.Minute)
		c.Produce("t", 0, "b")
		c.PowerOff(KeepUnsynced, leader)
		c.PowerOff(LoseUnsynced, follower)
		time.Sleep(time.Minute)
		follower.Start()
		leader.Start()
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

// The leader returns with a log that lacks b, and with a note from before or after the other replica took b.
func TestAbsence_ReplicaThatMayHoldMoreIsAwaited(t *testing.T) {
	t.Parallel()
	for _, note := range []string{"outdated", "current"} {
		t.Run(note, func(t *testing.T) {
			runWithThreeBrokers(t, func(t *testing.T, c *Cluster, n, other, _ *Node) {
				const file = "/data/.kalda_absent"
				c.CreateTopicOn("t", []int32{n.ID, other.ID}, "min.insync.replicas=1")
				c.Produce("t", 0, "a")
				if c.config.ZooKeepers > 0 {
					other.Kill()
				} else {
					c.Isolate(other) // It returns with the same broker epoch.
				}
				time.Sleep(time.Minute)
				backup := n.Disk.AfterPowerLoss(KeepUnsynced)
				_, err := backup.Stat(file)
				c.must(err)
				c.Net.Heal()
				if !other.Running() {
					other.Start()
				}
				c.AwaitISR("t", 0, n.ID, other.ID)
				c.Produce("t", 0, "b")
				other.Stop()
				time.Sleep(time.Minute)
				n.Kill()
				if note == "current" {
					content, err := vfs.ReadFile(n.Disk, file)
					c.must(errors.Join(err, vfs.WriteFile(backup, file, content)))
				}
				time.Sleep(time.Minute)
				n.Disk = backup
				n.Start()
				awaitLogged(c, n, "partition waits for replicas that are down")
				other.Start()
				wantValues(t, c.Consume("t", 0), "a", "b")
			})
		})
	}
}

func assignT(c *Cluster, ids ...int32) {
	c.Eventually(func(ctx context.Context) error {
		resp, err := c.Admin().AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"t": {0: ids}})
		return errors.Join(err, resp["t"][0].Err)
	})
	time.Sleep(10 * time.Second)
}

func TestRemovals_FolderIsDeletedOnlyWithProof(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		whileDown func(*Cluster, *Node)
		kept      bool
	}{
		"deleted": {whileDown: func(c *Cluster, _ *Node) { deleteTAndWait(c) }},
		"created again": {whileDown: func(c *Cluster, _ *Node) {
			deleteTAndWait(c)
			c.CreateTopicOn("t", []int32{3, 2})
		}},
		"moved away": {whileDown: func(c *Cluster, _ *Node) { assignT(c, 4) }},
		"moved to a broker that is down now": {kept: true, whileDown: func(c *Cluster, _ *Node) {
			assignT(c, 4)
			c.Node(4).Stop()
		}},
		"moved after an unclean election": {kept: true, whileDown: func(c *Cluster, _ *Node) {
			c.Node(3).Stop()
			assignT(c, 4)
			forceElection(c)
			c.AwaitISR("t", 0, 4)
		}},
		"restored after the deletion": {kept: true, whileDown: func(c *Cluster, n *Node) {
			c.must(n.Disk.Rename("/data/t-0", "/backup"))
			n.Start()
			deleteTAndWait(c)
			n.Stop()
			c.must(n.Disk.Rename("/backup", "/data/t-0"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
				n := c.Node(2)
				c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=1", "unclean.leader.election.enable=true")
				c.Produce("t", 0, "secret")
				n.Stop()
				test.whileDown(c, n)
				n.Start()
				time.Sleep(20 * time.Second)
				entries, err := n.Disk.ReadDir("/data")
				c.must(err)
				kept := false
				for _, e := range entries {
					kept = kept || strings.Contains(fmt.Sprint(folderContents(n, "/data/"+e.Name())), "secret")
				}
				if kept != test.kept {
					t.Errorf("the record is kept: %t", kept)
				}
			})
		})
	}
}

func TestRemovals_FormerReplicaDoesNotReviveADeletedValue(t *testing.T) {
	t.Parallel()
	runWithThreeBrokers(t, func(t *testing.T, c *Cluster, leader, n, _ *Node) {
		c.CreateTopicOn("t", []int32{leader.ID, n.ID}, "min.insync.replicas=1", "cleanup.policy=compact",
			"segment.ms=1000", "delete.retention.ms=1000", "min.cleanable.dirty.ratio=0")
		producer := c.Producer()
		put := func(key string, value []byte) {
			c.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: []byte(key), Value: value}).FirstErr())
			time.Sleep(20 * time.Second)
		}
		put("doomed", []byte("deleted"))
		n.Stop()
		assignT(c, leader.ID)
		put("doomed", nil)
		for range 4 {
			put("filler", []byte("x"))
		}
		if c.config.ZooKeepers > 0 { // Its controller adds no stopped broker, and a start leaves the folder.
			n.Start()
		}
		assignT(c, leader.ID, n.ID)
		if !n.Running() {
			n.Start()
		}
		c.AwaitISR("t", 0, leader.ID, n.ID)
		leader.Stop()
		if values := c.Consume("t", 0); slices.Contains(values, "deleted") {
			t.Errorf("consumed %q", values)
		}
	})
}

func TestLogDirs_ReplicaAssignedWhileDownStartsBesideAnOfflineDirectory(t *testing.T) {
	t.Parallel()
	runWithTwoDirs(t, Config{Controllers: 1}, func(t *testing.T, c *Cluster, n *Node) {
		c.Add(3, Broker).Start()
		assignT(c, n.ID, 3)
		n.Stop()
		repair := breakDir(c, n, "/one")
		for _, topic := range []string{"first", "second"} { // The second time, only /two is registered.
			c.CreateTopicOn(topic, []int32{3, n.ID}, "min.insync.replicas=2")
			n.Start()
			c.AwaitISR(topic, 0, n.ID, 3)
			c.Produce(topic, 0, "a")
			n.Stop()
		}
		if _, err := n.Disk.Stat("/two/t-0"); err == nil {
			t.Error("a replica of the offline directory got a second log")
		}
		repair()
		n.Start()
		c.AwaitISR("t", 0, n.ID, 3)
	}, "metadata.log.dir=/metadata")
}
