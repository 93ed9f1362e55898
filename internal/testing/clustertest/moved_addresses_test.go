//go:build long

package clustertest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/storage"
)

// rotateNames makes each node's name lead to the next node, and drops the connections between all nodes. It
// returns a function that corrects the names and leaves the connections alone.
func rotateNames(c *Cluster, nodes ...*Node) (correct func()) {
	for i, n := range nodes {
		c.Net.SetName(n.Host, nodes[(i+1)%len(nodes)].Host)
	}
	for _, a := range c.Nodes {
		for _, b := range c.Nodes {
			c.Net.Reset(a.Host, b.Host)
		}
	}
	return func() {
		for _, n := range nodes {
			c.Net.SetName(n.Host)
		}
	}
}

func TestStaleNames_QuorumFormsOnceTheyAreRight(t *testing.T) {
	t.Parallel()
	for _, dynamic := range []bool{false, true} {
		Run(t, Config{Combined: 3, Brokers: 1, Dynamic: dynamic}, func(_ *testing.T, c *Cluster) {
			for _, n := range c.Nodes {
				n.Kill()
			}
			correct := rotateNames(c, c.Nodes[:3]...)
			for _, n := range c.Nodes {
				n.Launch()
			}
			time.Sleep(8 * time.Second)
			correct()
			c.Start()
			c.CreateTopic("t", 1, 4)
		})
	}
}

func TestStaleNames_ReplicationAndMarkersResume(t *testing.T) {
	t.Parallel()
	for _, config := range []Config{{Controllers: 1, Brokers: 3}, {ZooKeepers: 1, Brokers: 3}} {
		Run(t, config, func(t *testing.T, c *Cluster) {
			c.CreateTopic("t", 3, 3, "min.insync.replicas=3")
			producer := c.Producer(kgo.TransactionalID("x"), kgo.TransactionTimeout(5*time.Second))
			c.must(producer.BeginTransaction())
			for p := range int32(3) {
				c.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: p}).FirstErr())
			}
			correct := rotateNames(c, c.Nodes[config.Controllers:]...)
			c.Nodes[len(c.Nodes)-1].Stop()
			c.Nodes[len(c.Nodes)-1].Launch()
			time.Sleep(20 * time.Second) // The transaction times out, and its markers are sent.
			correct()
			c.Start()
			for p := range int32(3) {
				c.Produce("t", p, "a")
				c.Eventually(func(context.Context) error {
					if values := c.Consume("t", p); len(values) != 1 {
						return fmt.Errorf("partition %d has %q below its last stable offset", p, values)
					}
					return nil
				})
			}
		})
	}
}

func TestStaleNames_RequestsDoNotReachAnotherCluster(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		other := c.Add(1, Combined, "controller.quorum.voters=1@node3:9093")
		other.Format.ClusterID = storage.NewID().String()
		other.Start()
		c.Net.SetName("node1", other.Host)
		c.Net.Reset("node1", "node2")
		time.AfterFunc(4*time.Second, func() { c.Net.SetName("node1") })
		c.Nodes = c.Except(other)
		defer other.Kill()
		c.CreateTopic("t", 1, 1)
		if other.Server().Image().Topic("t") != nil {
			t.Error("the topic was created in the other cluster")
		}
	})
}

func TestBootstrapName_ThatLeadsToTheNodeItselfFirst(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Dynamic: true, Properties: []string{"controller.quorum.auto.join.enable=true"}}
	Run(t, config, func(_ *testing.T, c *Cluster) {
		joiner := c.Add(2, Controller, "controller.quorum.bootstrap.servers=controllers:9093")
		c.Net.SetName("controllers", joiner.Host, "node1")
		joiner.Start()
		c.awaitVoters(c.Nodes...)
	})
}

func TestMovedVoters_FormAQuorumAtTheConfiguredAddresses(t *testing.T) {
	t.Parallel()
	const listed = "controller.quorum.bootstrap.servers=new1:9093,new2:9093,new3:9093"
	for name, tc := range map[string]struct {
		hosts    [3]string
		property string
	}{
		"all":             {[3]string{"new1", "new2", "new3"}, listed},
		"behind one name": {[3]string{"new1", "new2", "new3"}, "controller.quorum.bootstrap.servers=all:9093"},
		"listed as static": {
			[3]string{"new1", "new2", "new3"}, "controller.quorum.voters=1@new1:9093,2@new2:9093,3@new3:9093",
		},
		"exchanged": {[3]string{"node2", "node3", "node1"}, "broker.rack=a"},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Controllers: 3, Brokers: 1, Dynamic: true}, func(_ *testing.T, c *Cluster) {
				c.PowerOff(KeepUnsynced, c.Nodes...) // The old addresses stay silent.
				c.Net.SetName("all", tc.hosts[:]...)
				for i, n := range c.Nodes {
					if n.Properties = []string{tc.property}; i < 3 {
						n.Host = tc.hosts[i]
					}
					if strings.Contains(tc.property, "voters") {
						n.Properties = append(n.Properties, "controller.quorum.bootstrap.servers=")
					}
				}
				c.Start()
				c.CreateTopic("t", 1, 1)
				c.awaitVoters(c.Nodes[:3]...)
				c.ActiveController().Kill()
				c.CreateTopic("u", 1, 1)
			})
		})
	}
}

func TestAutoJoin_WhenAnotherVoterHasTheOldAddress(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 3, Dynamic: true, Properties: []string{"controller.quorum.auto.join.enable=true"}}
	Run(t, config, func(_ *testing.T, c *Cluster) {
		n := c.Node(3)
		n.Wipe()
		c.Net.SetName(n.Host, "node2")
		n.Host = "new3"
		n.Start()
		c.awaitVoters(c.Nodes...)
	})
}

// All connections between the controller and the brokers pass one proxy.
func TestProxyRestart_FencesNobody(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 1, 2)
		before := c.AwaitPartition("t", 0, func(Partition) bool { return true })
		for _, n := range c.Nodes {
			c.Net.Refuse("node1", n.Host)
			c.Net.Refuse(n.Host, "node1")
		}
		time.Sleep(3 * time.Second)
		c.Net.Heal()
		time.Sleep(10 * time.Second)
		after := c.AwaitPartition("t", 0, func(Partition) bool { return true })
		if after.LeaderEpoch != before.LeaderEpoch || c.Node(1).Server().Image().Topic("t").Partition(0).PartitionEpoch != 0 {
			t.Errorf("the partition went from %+v to %+v", before, after)
		}
	})
}

func TestVoterWithoutTheControllerRole_IsNotReadyUntilItIsRemoved(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3, Dynamic: true}, func(t *testing.T, c *Cluster) {
		n := c.Node(3)
		n.Stop()
		n.Roles = Broker
		n.Start()
		n.awaitReadiness("lacks the controller role")
		wantOutcome(t, c.Node(1).removeVoter(c.Node(2)), kerr.InvalidRequest)
		wantOutcome(t, c.Node(1).removeVoter(n), kerr.None)
		n.awaitReadiness("")
	})
}

func TestRemoveVoter_IsRefusedIfTheRestHasNoLiveMajority(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 3, Brokers: 1, Dynamic: true}, func(t *testing.T, c *Cluster) {
		via, leader := c.Node(4), c.ActiveController()
		live, dead := c.Except(via, leader)[0], c.Except(via, leader)[1]
		c.PowerOff(KeepUnsynced, dead)
		wantOutcome(t, via.removeVoter(live), kerr.InvalidRequest)
		wantOutcome(t, via.removeVoter(leader), kerr.InvalidRequest)
		c.CreateTopic("t", 1, 1)
		wantOutcome(t, via.removeVoter(dead), kerr.None)
		wantOutcome(t, via.removeVoter(live), kerr.None)
	})
}

// KAFKA-20661. A rolling restart must stop at the first such voter: with a majority of them, the next
// election ends the quorum.
func TestVoterAtAnUnreachableAdvertisedAddressIsNotReady(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 3, Dynamic: true}, func(t *testing.T, c *Cluster) {
		n := c.Except(c.ActiveController())[0]
		n.Stop()
		n.Properties = []string{"advertised.listeners=CONTROLLER://" + n.Host + ":1"}
		n.Start()
		time.Sleep(time.Minute)
		if err := n.Server().Ready(); !strings.Contains(fmt.Sprint(err), "advertised") {
			t.Errorf("readiness: %v", err)
		}
		n.Stop()
		n.Properties = nil
		n.Start()
		c.Eventually(func(context.Context) error { return n.Server().Ready() })
	})
}

func TestVoterAddedAgainUnderAnotherNameBecomesReady(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 3, Brokers: 1, Dynamic: true}, func(t *testing.T, c *Cluster) {
		via := c.Node(4)
		n := c.Except(c.ActiveController(), via)[0]
		c.Net.SetName("full", n.Host)
		c.Net.SetName("alias", n.Host)
		n.Stop()
		n.Properties = []string{"advertised.listeners=CONTROLLER://full:9093"}
		n.Start()
		n.awaitReadiness("")
		time.Sleep(5 * time.Second)
		wantOutcome(t, via.removeVoter(n), kerr.None)
		time.Sleep(5 * time.Second)

		req := kmsg.NewPtrAddRaftVoterRequest()
		req.VoterID, req.VoterDirectoryID = n.ID, n.voterDirectory()
		req.Listeners = []kmsg.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: "alias", Port: controllerPort}}
		resp, err := req.RequestWith(t.Context(), via)
		c.must(err)
		wantOutcome(t, kerr.Code(resp.ErrorCode), kerr.None)
		time.Sleep(time.Minute)
		c.must(n.Server().Ready())
	})
}
