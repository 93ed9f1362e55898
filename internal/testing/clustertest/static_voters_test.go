//go:build long

package clustertest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

var onlyNode1 = fmt.Sprint("controller.quorum.voters=1@node1:", controllerPort)

// startAlone runs node 1 of three as the only static voter, with a topic.
func startAlone(c *Cluster) *Node {
	n := c.Node(1)
	n.Properties = []string{onlyNode1}
	n.Start()
	c.CreateTopicOn("kept", []int32{1})
	c.Produce("kept", 0, "a")
	return n
}

func wantKept(t *testing.T, c *Cluster) {
	t.Helper()
	if got := c.Consume("kept", 0); !slices.Equal(got, []string{"a"}) {
		t.Errorf("the topic holds %v", got)
	}
}

func wantExit(t *testing.T, n *Node, want string) {
	t.Helper()
	if err := n.AwaitExit(); !strings.Contains(fmt.Sprint(err), want) {
		t.Fatalf("node %d ended with %v, want %q", n.ID, err, want)
	}
}

func TestStaticVoters_NodesWithALongerListElectNoRival(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3, Stopped: true}, func(t *testing.T, c *Cluster) {
		first := startAlone(c)
		others := c.Except(first)
		c.Start(others...)
		first.Kill()
		for _, n := range others { // A restart must not make them forget.
			if want := "lists the nodes [1 2 3] here, but [1] on leader 1"; !strings.Contains(n.Log(), want) {
				t.Errorf("node %d did not log %q", n.ID, want)
			}
			n.Kill()
			n.Launch()
		}
		time.Sleep(30 * time.Second)
		first.Start()
		if leader := c.ActiveController(); leader != first {
			t.Errorf("node %d leads", leader.ID)
		}
		wantKept(t, c)
	})
}

func TestStaticVoters_AGrownListStopsTheStart(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3, Stopped: true}, func(t *testing.T, c *Cluster) {
		first := startAlone(c)
		first.Stop()
		first.Properties = nil
		for range 2 {
			first.Launch()
			wantExit(t, first, "controller.quorum.voters has changed from the nodes [1] to [1 2 3]")
		}
		first.Properties = []string{onlyNode1}
		first.Start()
		wantKept(t, c)
	})
}

func TestStaticVoters_ASoleVoterFollowsNoRival(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3, Stopped: true}, func(t *testing.T, c *Cluster) {
		first := startAlone(c)
		first.Stop()
		others := c.Except(first)
		for range 5 { // Their epoch ends up above the first node's.
			c.Start(others...)
			others[0].Kill()
			others[1].Kill()
		}
		c.Start(others...)
		first.Launch()
		wantExit(t, first, "other nodes are configured with more voters and have elected a leader of their own")
		others[0].Kill()
		others[1].Kill()
		first.Start()
		wantKept(t, c)
	})
}

func TestStaticVoters_ASurvivorCanBeMadeTheOnlyVoter(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("kept", []int32{1})
		c.Produce("kept", 0, "a")
		for _, n := range c.Nodes {
			n.Kill()
		}
		survivor := c.Node(1)
		survivor.Properties = []string{onlyNode1}
		survivor.Launch()
		wantExit(t, survivor, "move __cluster_metadata-0/quorum-state away")
		c.must(survivor.Disk.Remove("/data/__cluster_metadata-0/quorum-state"))
		survivor.Start()
		wantKept(t, c)
	})
}

// If it were ready, a rolling restart with the same change would end the quorum at the next node.
func TestStaticVoterWithoutItsListIsNotReady(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]Config{"controller": {Controllers: 3}, "combined": {Combined: 3}} {
		for _, wiped := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", wiped ", wiped), func(t *testing.T) {
				Run(t, config, func(_ *testing.T, c *Cluster) {
					n := c.Node(3)
					n.Stop()
					if wiped {
						n.Wipe()
					}
					n.Properties = []string{
						"controller.quorum.voters=", "controller.quorum.bootstrap.servers=node1:9093,node2:9093",
					}
					n.Start()
					time.Sleep(time.Minute)
					n.awaitReadiness("has no vote")
					n.Stop()
					n.Properties = nil
					n.Start()
					n.awaitReadiness("")
				})
			})
		}
	}
}
