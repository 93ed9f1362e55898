//go:build long

package clustertest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
)

// The state znode of an offline partition is deleted by hand, and the partition is reassigned.
func TestZKPartitionWithoutStateKeepsItsRecords(t *testing.T) {
	t.Parallel()
	t.Run("grown", func(t *testing.T) { reassignWithoutState(t, "1,2", 1, 2) })
	t.Run("moved", func(t *testing.T) { reassignWithoutState(t, "2", 2) })
}

func reassignWithoutState(t *testing.T, target string, isr ...int32) {
	Run(t, Config{ZooKeepers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{1})
		c.Produce("t", 0, "a", "b")
		stopAndDeleteState(c)
		requestReassignment(c, target)
		awaitState(c)
		c.Node(1).Start()
		wantRecordsOn(t, c, isr...)
	})
}

// A controller that dies after it has written the assignment, and before the state, leaves the same znodes.
func TestZKPartitionWithoutStateKeepsItsRecordsDuringAReassignment(t *testing.T) {
	t.Parallel()
	Run(t, Config{ZooKeepers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{1})
		c.Produce("t", 0, "a", "b")
		stopAndDeleteState(c)
		requestReassignment(c, "2")
		awaitState(c)
		stopAndDeleteState(c)
		c.Node(1).Start()
		allowUncleanElection(t, c)
		wantRecordsOn(t, c, 2)
	})
}

// The new replica has taken over, and the old one was cut off without a restart.
func TestZKPartitionWithoutStateKeepsTheRecordsOfANewReplica(t *testing.T) {
	t.Parallel()
	t.Run("continued", func(t *testing.T) { loseStateAfterTakeover(t, false, 1, 2) })
	t.Run("moved back", func(t *testing.T) { loseStateAfterTakeover(t, true, 1) })
}

func loseStateAfterTakeover(t *testing.T, moveBack bool, isr ...int32) {
	Run(t, Config{ZooKeepers: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
		deleteStateAfterTakeover(c, "2,9")
		c.Net.Heal()
		time.Sleep(time.Minute)
		if moveBack { // Under Apache Kafka, broker 1 has caught up by now.
			deleteZnodes(c, znode.ReassignmentsPath)
			requestReassignment(c, "1")
			time.Sleep(5 * time.Second)
		}
		allowUncleanElection(t, c)
		wantRecordsOn(t, c, isr...)
	})
}

// Broker 1 wins the unclean election, and the reassignment is given up before it has copied from broker 2.
func TestZKPartitionWithoutStateKeepsTheSourceOfItsLeader(t *testing.T) {
	t.Parallel()
	for name, target := range map[string][]int32{"replaced": {1}, "cancelled": nil} {
		t.Run(name, func(t *testing.T) {
			runWithOutdatedFirstReplica(t, func(t *testing.T, c *Cluster) {
				for c.ZKController().ID != 3 {
					n := c.ZKController()
					n.Stop()
					time.Sleep(time.Second)
					n.Start()
				}
				c.Net.Partition(c.Node(1).Host, c.Node(2).Host)
				allowUncleanElection(t, c)
				time.Sleep(2 * time.Second)
				request := map[string]map[int32][]int32{"t": {0: target}}
				_, err := c.Admin().AlterPartitionAssignments(t.Context(), request)
				c.must(err)
				time.Sleep(2 * time.Second)
				c.Net.Heal()
				time.Sleep(time.Minute)
				if target == nil { // The cancellation was refused while the leader copied.
					wantRecordsOn(t, c, 1, 2)
					c.must(assignOrCancel(t.Context(), c))
				}
				wantRecordsOn(t, c, 1)
			})
		})
	}
}

func TestZKPartitionWithoutStateKeepsItsRecordsInAnUncleanElection(t *testing.T) {
	t.Parallel()
	for _, restarted := range [][]int32{nil, {1}, {1, 2}} {
		t.Run(fmt.Sprint("restarted ", restarted), func(t *testing.T) {
			runWithOutdatedFirstReplica(t, func(t *testing.T, c *Cluster) {
				for _, id := range restarted {
					c.Node(id).Stop()
					c.Node(id).Start()
				}
				allowUncleanElection(t, c)
				wantRecordsOn(t, c, 1, 2)
			})
		})
	}
}

// runWithOutdatedFirstReplica loses the state after the new replica 2 has taken over from replica 1.
func runWithOutdatedFirstReplica(t *testing.T, test func(*testing.T, *Cluster)) {
	Run(t, Config{ZooKeepers: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
		deleteStateAfterTakeover(c, "1,2,9")
		c.Net.Heal()
		time.Sleep(time.Minute)
		test(t, c)
	})
}

// Each round cuts off the first replica, writes a record without it, and deletes the state. No broker restarts.
func TestZKPartitionWithoutStateKeepsItsRecordsEachTime(t *testing.T) {
	t.Parallel()
	paths := []string{znode.PartitionStatePath("t", 0), znode.PartitionPath("t", 0), znode.PartitionsPath("t")}
	for name, deleted := range map[string][]string{
		"state": paths[:1], "partition": paths[:2], "all partitions": paths,
		"state and controller":          {paths[0], znode.ControllerPath},
		"partition and controller":      {paths[0], paths[1], znode.ControllerPath},
		"all partitions and controller": {paths[0], paths[1], paths[2], znode.ControllerPath},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{ZooKeepers: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
				c.CreateTopicOn("t", []int32{1, 2})
				for _, value := range []string{"a", "b"} {
					c.Net.Isolate(c.Node(1).Host)
					c.AwaitNoZnode(znode.BrokersPath + "/1")
					c.Produce("t", 0, value)
					deleteZnodes(c, deleted...)
					c.Net.Heal()
					time.Sleep(time.Minute)
					c.AwaitISR("t", 0, 1, 2)
				}
				wantRecordsOn(t, c, 1, 2)
				c.Produce("t", 0, "c")
				c.AwaitConverged("t", 0)
			})
		})
	}
}

// Broker 3 has missed the records. Apache Kafka elects broker 1, which returns first, and lets 3 catch up.
func TestZKPartitionWithoutStateKeepsItsRecordsWhenItShrinks(t *testing.T) {
	t.Parallel()
	Run(t, Config{ZooKeepers: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{1, 3})
		c.Node(3).Stop()
		c.AwaitISR("t", 0, 1)
		c.Produce("t", 0, "a", "b")
		stopAndDeleteState(c)
		requestReassignment(c, "3")
		awaitState(c)
		deleteZnodes(c, znode.ControllerPath)
		c.Node(1).Start()
		c.Node(3).Start()
		wantRecordsOn(t, c, 3)
	})
}

// stopAndDeleteState stops broker 1, deletes the state of t-0, and makes a new controller read the znodes.
func stopAndDeleteState(c *Cluster) {
	if c.Node(1).Running() {
		c.Node(1).Stop()
	}
	c.AwaitNoZnode(znode.BrokersPath + "/1")
	deleteState(c)
}

func deleteState(c *Cluster) {
	deleteZnodes(c, znode.PartitionStatePath("t", 0), znode.ControllerPath)
}

func deleteZnodes(c *Cluster, paths ...string) {
	var deletions []zkclient.Op
	for _, path := range paths {
		deletions = append(deletions, zkclient.DeleteOp(path, zkclient.AnyVersion))
	}
	c.ZKController()
	c.must(c.ZooKeeperSession().Pipeline(c.t.Context(), []zkclient.Op{zkclient.MultiOp(deletions...)})[0].Err)
	c.ZKController()
}

func requestReassignment(c *Cluster, target string) {
	_, err := c.ZooKeeperSession().Create(c.t.Context(), zkclient.Node{
		Path: znode.ReassignmentsPath, ACL: jute.OpenACL(),
		Data: []byte(`{"partitions":[{"topic":"t","partition":0,"replicas":[` + target + `]}]}`),
	})
	c.must(err)
}

func awaitState(c *Cluster) {
	s := c.ZooKeeperSession()
	c.Eventually(func(ctx context.Context) error {
		_, err := s.Exists(ctx, znode.PartitionStatePath("t", 0), false)
		return err
	})
}

func wantRecordsOn(t *testing.T, c *Cluster, isr ...int32) {
	c.AwaitISR("t", 0, isr...)
	if got := fmt.Sprint(c.Consume("t", 0)); got != "[a b]" {
		t.Errorf("got the records %s, want [a b]", got)
	}
}

// The winner is empty, and could not copy the records if its leader epoch were below theirs.
func TestZKPartitionWithoutStateCopiesRecordsOfALaterEpoch(t *testing.T) {
	t.Parallel()
	Run(t, Config{ZooKeepers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{1})
		for range 3 {
			c.Node(1).Stop()
			c.Node(1).Start()
			c.AwaitISR("t", 0, 1)
		}
		c.Produce("t", 0, "a", "b")
		c.Node(2).Stop()
		requestReassignment(c, "2")
		time.Sleep(5 * time.Second)
		c.Node(1).Stop()
		deletion := zkclient.DeleteOp(znode.PartitionStatePath("t", 0), zkclient.AnyVersion)
		c.must(c.ZooKeeperSession().Pipeline(t.Context(), []zkclient.Op{deletion})[0].Err)
		c.Node(1).Start()
		c.Node(2).Start()
		time.Sleep(5 * time.Second)
		_, err := c.Admin().ElectLeaders(t.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
		c.must(err)
		time.Sleep(2 * time.Minute)
		wantRecordsOn(t, c, 2)
	})
}

// deleteStateAfterTakeover cuts broker 1 off during a reassignment, so that only the new replica 2 has "b".
func deleteStateAfterTakeover(c *Cluster, target string) {
	c.CreateTopicOn("t", []int32{1})
	c.Produce("t", 0, "a")
	requestReassignment(c, target)
	c.AwaitISR("t", 0, 1, 2)
	c.Net.Isolate(c.Node(1).Host)
	c.AwaitNoZnode(znode.BrokersPath + "/1")
	c.Produce("t", 0, "b")
	deleteState(c)
}
