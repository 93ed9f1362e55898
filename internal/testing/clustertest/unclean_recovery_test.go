//go:build long

package clustertest

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// crashAll commits three records, the last without broker 4. Then all brokers crash, the leader 2 last.
func crashAll(c *Cluster, crashLeader func(*Node)) {
	c.CreateTopicOn("t", []int32{2, 3, 4}, "min.insync.replicas=2")
	c.Produce("t", 0, "a")
	c.Produce("t", 0, "b")
	c.Node(4).Kill()
	c.AwaitISR("t", 0, 2, 3)
	c.Produce("t", 0, "c")
	c.Node(3).Kill()
	c.AwaitISR("t", 0, 2)
	crashLeader(c.Node(2))
}

func TestLastLeaderCopiesWhatItLostFromKilledReplicas(t *testing.T) {
	t.Parallel()
	for seed, order := range [][]int32{{2, 3, 4}, {2, 4, 3}, {3, 4, 2}, {4, 2, 3}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
				crashAll(c, func(n *Node) { c.PowerOff(uint64(seed), n) })
				for _, id := range order {
					time.Sleep(20 * time.Second)
					c.Node(id).Start()
				}
				c.AwaitConverged("t", 0)
				c.Produce("t", 0, "d")
				wantValues(t, c.Consume("t", 0), "a", "b", "c", "d")
			})
		})
	}
}

func TestLastLeaderDoesNotWaitForeverForADeadReplica(t *testing.T) {
	t.Parallel()
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		crashAll(c, (*Node).Kill)
		c.Start(c.Node(2), c.Node(3))
		c.AwaitISR("t", 0, 2, 3)
		wantValues(t, c.Consume("t", 0), "a", "b", "c")
	})
}

func allowUncleanElection(t *testing.T, c *Cluster) {
	t.Helper()
	enable := []kadm.AlterConfig{{Name: "unclean.leader.election.enable", Value: new("true")}}
	if _, err := c.Admin().AlterTopicConfigs(t.Context(), enable, "t"); err != nil {
		t.Fatal(err)
	}
}

func TestWipedLeaderCopiesTheWholeLogWhenElected(t *testing.T) {
	t.Parallel()
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		crashAll(c, (*Node).Wipe)
		c.Start(c.Node(2), c.Node(3), c.Node(4))
		allowUncleanElection(t, c)
		awaitLeader(c, 2)
		c.AwaitConverged("t", 0)
		wantValues(t, c.Consume("t", 0), "a", "b", "c")
	})
}

func TestUncleanLeaderDropsItsDivergedTailForANewerEpoch(t *testing.T) {
	t.Parallel()
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3, 4})
		c.Produce("t", 0, "a")
		c.Isolate(c.Node(2))
		produceOnce(t, c.Node(2), 1, "not replicated")
		produceOnce(t, c.Node(2), 1, "nor this")
		c.Node(2).Kill()
		awaitLeader(c, 3)
		c.Produce("t", 0, "b")
		c.Node(4).Kill()
		c.AwaitISR("t", 0, 3)
		c.Node(3).Kill()
		c.Net.Heal()
		c.Start(c.Node(2), c.Node(4))
		awaitLeader(c, -1)
		allowUncleanElection(t, c)
		c.AwaitISR("t", 0, 2, 4)
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}
