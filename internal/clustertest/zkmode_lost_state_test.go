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
	t.Run("continued", func(t *testing.T) { loseStateAfterTakeover(t, false, 1, 2) })
	t.Run("moved back", func(t *testing.T) { loseStateAfterTakeover(t, true, 1) })
}

func loseStateAfterTakeover(t *testing.T, moveBack bool, isr ...int32) {
	Run(t, Config{ZooKeepers: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
		deleteStateAfterTakeover(c, "2,9")
		changeControllers := func() { // Each raises the leader epoch, which began again at 0.
			for range 4 {
				deleteZnodes(c, znode.ControllerPath)
				time.Sleep(5 * time.Second)
			}
		}
		changeControllers()
		c.Net.Heal()
		time.Sleep(time.Minute)
		if moveBack { // Under Apache Kafka, broker 1 has caught up by now.
			deleteZnodes(c, znode.ReassignmentsPath)
			requestReassignment(c, "1")
			time.Sleep(5 * time.Second)
		}
		allowUncleanElection(t, c)
		changeControllers()
		wantRecordsOn(t, c, isr...)
	})
}

// Broker 1 wins the unclean election, and the reassignment is given up before it has copied from broker 2.
func TestZKPartitionWithoutStateKeepsTheSourceOfItsLeader(t *testing.T) {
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
				wantRecordsOn(t, c, 1)
			})
		})
	}
}

func TestZKPartitionWithoutStateKeepsItsRecordsAfterARestart(t *testing.T) {
	runWithOutdatedFirstReplica(t, func(t *testing.T, c *Cluster) {
		allowUncleanElection(t, c)
		wantRecordsOn(t, c, 1, 2)
	})
}

// runWithOutdatedFirstReplica loses the state after the new replica 2 has taken over from replica 1, and
// restarts both as the manual says.
func runWithOutdatedFirstReplica(t *testing.T, test func(*testing.T, *Cluster)) {
	Run(t, Config{ZooKeepers: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
		deleteStateAfterTakeover(c, "1,2,9")
		c.Net.Heal()
		time.Sleep(time.Minute)
		for _, n := range []*Node{c.Node(1), c.Node(2)} {
			n.Stop()
			n.Launch()
			if n.AwaitStarted() != nil { // Its log has a later leader epoch than the new state.
				n.AcceptLosses()
				n.Start()
			}
		}
		time.Sleep(10 * time.Second)
		test(t, c)
	})
}

// Broker 3 has missed the records. Apache Kafka elects broker 1, which returns first, and lets 3 catch up.
func TestZKPartitionWithoutStateKeepsItsRecordsWhenItShrinks(t *testing.T) {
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

// The leader epoch begins again at 0, so the empty winner cannot copy the records until it has been raised.
func TestZKPartitionWithoutStateWaitsForRecordsOfALaterEpoch(t *testing.T) {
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
		c.Node(1).Start() // It would refuse to start once a controller has written the state again.
		c.Node(2).Start()
		time.Sleep(5 * time.Second)
		_, err := c.Admin().ElectLeaders(t.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
		c.must(err)
		time.Sleep(2 * time.Minute)
		for range 10 { // Each new controller raises the leader epoch.
			deleteZnodes(c, znode.ControllerPath)
			time.Sleep(5 * time.Second)
		}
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
