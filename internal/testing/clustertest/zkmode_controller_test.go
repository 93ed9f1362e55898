//go:build long

package clustertest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
)

// The controller's own package tests it against model brokers, with a failure at every write. These tests
// add real brokers and records.

func runOnZooKeeper(t *testing.T, test func(*testing.T, *Cluster)) {
	t.Helper()
	Run(t, Config{ZooKeepers: 1, Brokers: 3, Properties: []string{
		"zookeeper.session.timeout.ms=4000", "replica.lag.time.max.ms=6000", "auto.create.topics.enable=false",
	}}, test)
}

func createAsOldTool(c *Cluster, path, data string) {
	c.t.Helper()
	open := []jute.ACL{{Perms: 31, ID: jute.ID{Scheme: "world", ID: "anyone"}}}
	_, err := c.ZooKeeperSession().Create(c.t.Context(), zkclient.Node{Path: path, Data: []byte(data), ACL: open})
	c.must(err)
}

// The cut-off node goes on believing that it leads its partitions and, the first time, the cluster.
func TestZKControllerSessionExpiry(t *testing.T) {
	t.Parallel()
	runOnZooKeeper(t, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 3, 3, "min.insync.replicas=2")
		w := c.StartWorkload("t", 3)
		first := c.ZKController()
		for i, victim := 0, first; i < 2; i++ {
			c.ExpireSession(victim)
			if c.ZKController() == victim {
				t.Fatal("a broker without a session is the controller")
			}
			for p := range int32(3) {
				c.AwaitPartition("t", p, func(p Partition) bool { return !slices.Contains(p.ISR, victim.ID) })
			}
			c.Net.Heal()
			for p := range int32(3) {
				c.AwaitISR("t", p, 1, 2, 3)
			}
			w.AwaitProgress()
			victim = c.Except(first, c.ZKController())[0]
		}
		w.Verify()
	})
}

func TestZKControllerCrashesAndStops(t *testing.T) {
	t.Parallel()
	runOnZooKeeper(t, func(_ *testing.T, c *Cluster) {
		c.CreateTopic("t", 3, 3, "min.insync.replicas=2")
		w := c.StartWorkload("t", 3)
		for _, end := range []func(*Node){(*Node).Stop, func(n *Node) { c.PowerOff(LoseUnsynced, n) }} {
			n := c.ZKController()
			end(n)
			w.AwaitProgress()
			n.Start()
			for p := range int32(3) {
				c.AwaitISR("t", p, 1, 2, 3)
			}
			w.AwaitProgress()
		}
		w.Verify()
	})
}

func TestLeadersServeWhileZooKeeperIsDown(t *testing.T) {
	t.Parallel()
	runOnZooKeeper(t, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 1, 3)
		controller := c.ZKController()
		c.ZooKeepers[0].Stop()
		req := &kmsg.DeleteTopicsRequest{TimeoutMillis: 5000, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("t")}}}
		if resp, err := req.RequestWith(t.Context(), controller); err != nil || resp.Topics[0].ErrorCode == 0 {
			t.Fatalf("deleting a topic without ZooKeeper: %+v, %v", resp, err)
		}
		for i := 1; i <= 3; i++ {
			time.Sleep(20 * time.Second)
			if c.Produce("t", 0, "a"); len(c.Consume("t", 0)) != i {
				t.Fatalf("record %d is missing", i)
			}
		}
		c.ZooKeepers[0].Start()
		c.Leader("t", 0).Kill()
		if c.Produce("t", 0, "a"); len(c.Consume("t", 0)) != 4 {
			t.Fatal("the failover after the outage lost records")
		}
	})
}

func TestZKTopicDeletedWhileReplicaIsDown(t *testing.T) {
	t.Parallel()
	runOnZooKeeper(t, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 1, 3)
		c.Produce("t", 0, "old")
		down := c.Except(c.ZKController())[0]
		down.Stop()
		_, err := c.Admin().DeleteTopic(t.Context(), "t")
		c.must(err)
		c.ZKController().Stop()
		res, _ := c.Admin().CreateTopic(t.Context(), 1, 1, nil, "t")
		if !strings.Contains(res.ErrMessage, "marked for deletion") {
			t.Fatalf("got %+v, want %v", res, kerr.TopicAlreadyExists)
		}
		c.Start()
		c.AwaitNoZnode(znode.TopicPath("t"))
		c.CreateTopicOn("t", []int32{down.ID})
		if got := c.Consume("t", 0); len(got) > 0 {
			t.Fatalf("the new topic has the records %q", got)
		}
	})
}

func TestZKRequestsOfOldTools(t *testing.T) {
	t.Parallel()
	runOnZooKeeper(t, func(t *testing.T, c *Cluster) {
		createAsOldTool(c, "/brokers/topics/bad", "{")
		createAsOldTool(c, "/brokers/topics/t", `{"version":1,"partitions":{"0":[1,2]}}`)
		w := c.StartWorkload("t", 1)
		createAsOldTool(c, znode.ReassignmentsPath, `{"partitions":[{"topic":"t","partition":0,"replicas":[3,2]}]}`)
		c.AwaitNoZnode(znode.ReassignmentsPath)
		c.AwaitISR("t", 0, 2, 3)
		w.Verify()
		createAsOldTool(c, znode.DeleteTopicPath("t"), "")
		c.AwaitNoZnode(znode.TopicPath("t"))
		c.Eventually(func(context.Context) error {
			for _, n := range c.Nodes {
				if segments, _ := n.Segments("t", 0); len(segments) > 0 {
					return fmt.Errorf("%s still has the log", n.Host)
				}
			}
			return nil
		})
		if !strings.Contains(c.ZKController().Log(), "/brokers/topics/bad") {
			t.Error("the controller did not name the malformed znode")
		}
	})
}

func TestZKLeaderWithFailedDiskHandsOver(t *testing.T) {
	t.Parallel()
	runOnZooKeeper(t, func(t *testing.T, c *Cluster) {
		values, n := append(fillReplicas(c), "during"), c.Node(1)
		n.Faults().Fail(vfstest.OpWrite, firstSegment, 1, vfstest.Fault{Err: syscall.EIO, Forever: true})
		c.Produce("t", 0, "during")
		c.AwaitISR("t", 0, 2, 3)
		n.Kill()
		n.Start()
		awaitAllReplicasHold(t, c, values)
		c.AwaitPartition("t", 0, func(p Partition) bool { return len(p.OfflineReplicas) == 0 })
	})
}

// The controller raises the leader epoch whenever it rejects an ISR. The leader cannot tell that a follower
// is shutting down, and proposes it for as long as it fetches.
func TestZKIneligibleFollowerDoesNotChurnLeaderEpochs(t *testing.T) {
	t.Parallel()
	runOnZooKeeper(t, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{1, 2, 3})
		_, err := c.ZKController().Request(t.Context(), &kmsg.ControlledShutdownRequest{BrokerID: 3, BrokerEpoch: -1})
		c.must(err)
		wantFewEpochs := func(limit int32) {
			t.Helper()
			if p := c.AwaitPartition("t", 0, func(p Partition) bool { return len(p.ISR) == 2 }); p.LeaderEpoch > limit {
				t.Fatalf("leader epoch %d, want at most %d", p.LeaderEpoch, limit)
			}
		}
		time.Sleep(5 * time.Second)
		wantFewEpochs(2) // The broker's own fetcher obeys StopReplica.

		req := kmsg.NewPtrFetchRequest()
		req.ReplicaID, req.ReplicaState.ID = 3, 3
		req.Topics = []kmsg.FetchRequestTopic{{
			Topic: "t", TopicID: idOfTopic(t, c.Node(1), "t"),
			Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()},
		}}
		for range 200 {
			resp, err := req.RequestWith(t.Context(), c.Node(1))
			c.must(err)
			wantOutcome(t, kerr.Code(resp.Topics[0].Partitions[0].ErrorCode), kerr.None)
			time.Sleep(100 * time.Millisecond)
		}
		wantFewEpochs(12)
		c.Node(3).Stop()
		c.Node(3).Start()
		c.AwaitISR("t", 0, 1, 2, 3)
	})
}
