//go:build long

package reachcheck_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// restartUnreachable restarts a node so that it can call peer, but peer cannot call it.
func restartUnreachable(c *clustertest.Cluster, n, peer *clustertest.Node) {
	n.Stop()
	c.Net.Refuse(peer.Host, n.Host)
	n.Start()
}

func wantReadinessAfter(t *testing.T, n *clustertest.Node, d time.Duration, want string) {
	t.Helper()
	time.Sleep(d)
	if got := fmt.Sprint(n.Server().Ready()); !strings.Contains(got, want) {
		t.Fatalf("readiness of %s: %s, want %s", n.Host, got, want)
	}
}

func TestABrokerIsNeitherReadyNorElectableUntilEachPeerReachesIt(t *testing.T) {
	for _, config := range []clustertest.Config{{Combined: 3}, {Controllers: 1, Brokers: 3}, {ZooKeepers: 1, Brokers: 3}} {
		clustertest.Run(t, config, func(t *testing.T, c *clustertest.Cluster) {
			c.CreateTopic("t", 1, 3, "min.insync.replicas=2")
			c.CreateTopic("needs-all", 1, 3, "min.insync.replicas=3")
			others := slices.DeleteFunc(c.Except(), func(n *clustertest.Node) bool { return n.Server().IsActiveController() })
			n, peer := others[0], others[1]
			restartUnreachable(c, n, peer)
			wantReadinessAfter(t, n, 30*time.Second, fmt.Sprintf("node %d cannot reach this node", peer.ID))
			for topic, want := range map[string]int{"t": 2, "needs-all": 3} {
				if isr := n.Server().Image().Topic(topic).Partition(0).ISR; len(isr) != want {
					t.Errorf("the ISR of %s is %v, want %d members", topic, isr, want)
				}
			}
			c.Net.Heal()
			wantReadinessAfter(t, n, 15*time.Second, "<nil>")
		})
	}
}

func TestAControllerWaitsForVotersAndBrokers(t *testing.T) {
	for _, dynamic := range []bool{false, true} {
		clustertest.Run(t, clustertest.Config{Controllers: 3, Brokers: 1, Dynamic: dynamic}, func(t *testing.T, c *clustertest.Cluster) {
			others := c.Except(c.ActiveController())
			n := others[0]
			for _, peer := range others[1:] {
				restartUnreachable(c, n, peer)
				wantReadinessAfter(t, n, 30*time.Second, fmt.Sprintf("node %d cannot reach this node", peer.ID))
				c.Net.Heal()
				wantReadinessAfter(t, n, 5*time.Second, "<nil>")
			}
		})
	}
}

func TestAnotherNodeAtTheOldAddressDoesNotCount(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *clustertest.Cluster) {
		n := c.Node(2)
		n.Stop()
		n.Properties = []string{"advertised.listeners=PLAINTEXT://pod:9092"}
		c.Net.SetName("pod", c.Node(3).Host)
		n.Start()
		wantReadinessAfter(t, n, 10*time.Second, "another node answers")
		c.Node(3).Stop() // Nobody needs the address of a lone broker.
		wantReadinessAfter(t, n, 5*time.Second, "<nil>")
	})
}

func TestALostPeerKeepsNobodyUnready(t *testing.T) {
	for _, config := range []clustertest.Config{{Combined: 3}, {Controllers: 3}, {ZooKeepers: 1, Brokers: 3}} {
		clustertest.Run(t, config, func(t *testing.T, c *clustertest.Cluster) {
			c.Net.Isolate(c.Node(3).Host)
			time.Sleep(30 * time.Second)
			c.Node(1).Stop()
			c.Node(1).Start()
			wantReadinessAfter(t, c.Node(1), 15*time.Second, "<nil>")
			wantReadinessAfter(t, c.Node(2), 0, "<nil>")
		})
	}
}

func TestPeersCallBackOverTLSAndSASL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := certtest.NewCA(t)
		const login = `.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="n" password="p" user_n="p";`
		c := clustertest.New(t, clustertest.Config{Controllers: 3, Brokers: 2, Properties: []string{
			"listener.security.protocol.map=PLAINTEXT:SASL_SSL,CONTROLLER:SASL_SSL",
			"inter.broker.listener.name=PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
			"sasl.mechanism.inter.broker.protocol=PLAIN", "sasl.mechanism.controller.protocol=PLAIN",
			"listener.name.plaintext" + login, "listener.name.controller" + login,
			"ssl.keystore.location=" + ca.Issue("n", "node1", "node2", "node3", "node4", "node5").Path,
			"ssl.truststore.location=" + ca.TrustStore().Path,
		}})
		c.Net.SetLatency(time.Millisecond)
		for _, n := range []*clustertest.Node{c.Node(1), c.Node(4)} {
			restartUnreachable(c, n, c.Node(5))
			wantReadinessAfter(t, n, 5*time.Second, "node 5 cannot reach this node")
			c.Net.Heal()
			wantReadinessAfter(t, n, 5*time.Second, "<nil>")
		}
	})
}

// A Service routes to a pod only once that is ready.
func TestABrokerThatNobodyReachesIsReadyAfterTheTimeout(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{3, 2})
		n := c.Node(2)
		restartUnreachable(c, n, c.Node(3))
		wantReadinessAfter(t, n, 45*time.Second, "cannot reach this node")
		wantReadinessAfter(t, n, 25*time.Second, "<nil>")

		n.Properties = []string{"kalda.reachability.timeout.ms=-1"}
		restartUnreachable(c, n, c.Node(3))
		wantReadinessAfter(t, n, 2*time.Minute, "cannot reach this node")
	})
}
