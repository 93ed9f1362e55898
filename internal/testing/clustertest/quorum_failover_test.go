//go:build long

package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
)

// topicLedBy creates topic t with one record, on a cluster of three, and returns the followers.
func (c *Cluster) topicLedBy(n *Node) (followers []int32) {
	for _, other := range c.Except(n) {
		followers = append(followers, other.ID)
	}
	c.CreateTopicOn("t", append([]int32{n.ID}, followers...), "min.insync.replicas=2")
	c.Produce("t", 0, "a")
	return followers
}

// Times are on the virtual clock. A session lasts 9 s from a heartbeat that is at most 2 s old.
func TestFailoverWaitsForTheSessionOnlyAfterSilence(t *testing.T) {
	t.Parallel()
	powerOff := func(n *Node) { n.cluster.PowerOff(KeepUnsynced, n) }
	restart := func(n *Node) { n.Kill(); n.Start() }
	for name, tc := range map[string]struct {
		fault         func(*Node)
		enabled, fast bool
	}{
		"kill":             {(*Node).Kill, true, true},
		"kill and start":   {restart, true, true},
		"stop and start":   {func(n *Node) { n.Stop(); n.Start() }, false, true},
		"kill, turned off": {(*Node).Kill, false, false},
		"power off":        {powerOff, true, false},
	} {
		for _, active := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", active controller ", active), func(t *testing.T) {
				cfg := Config{Combined: 3, Properties: []string{fmt.Sprint("kalda.fast.failover.enable=", tc.enabled)}}
				Run(t, cfg, func(t *testing.T, c *Cluster) {
					victim := c.ActiveController()
					if !active {
						victim = c.Except(victim)[0]
					}
					c.topicLedBy(victim)
					began := time.Now()
					tc.fault(victim)
					c.AwaitPartition("t", 0, func(p Partition) bool { return p.LeaderID >= 0 && p.LeaderID != victim.ID })
					if took := time.Since(began); tc.fast && took > time.Second || !tc.fast && took < 7*time.Second {
						t.Errorf("the failover took %v", took)
					}
					c.Produce("t", 0, "b")
					wantValues(t, c.Consume("t", 0), "a", "b")
				})
			})
		}
	}
}

func TestAWholeClusterRestartsWithoutWaitingForOldSessions(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3}, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 1, 3)
		c.PowerOff(KeepUnsynced, c.Nodes...)
		c.Start()
		if log := c.log.text(""); strings.Contains(log, "has a live session") || strings.Contains(log, "fencing") {
			t.Error("a restarted broker waited for a session to expire")
		}
	})
}

func TestAWholeClusterRestartsWithoutAnyOneNode(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ release, minISR string }{{"", "1"}, {"", "2"}, {"3.9", "2"}} { // 3.9 lacks ELR
		for missing := range 3 {
			t.Run(fmt.Sprint(tc.release, "/", tc.minISR, "/", missing), func(t *testing.T) {
				Run(t, Config{Combined: 3, Stopped: true}, func(t *testing.T, c *Cluster) {
					for _, n := range c.Nodes {
						n.Format.Release = tc.release
					}
					c.Start()
					c.CreateTopic("t", 1, 3, "min.insync.replicas="+tc.minISR)
					c.Produce("t", 0, "a")
					c.Isolate(c.Nodes[0])
					c.Isolate(c.Nodes[1])
					for _, n := range c.Nodes {
						n.Kill()
					}
					c.Net.Heal()
					c.Start(c.Except(c.Nodes[missing])...)
					time.Sleep(time.Minute) // The leader waits 30 s for the missing replica.
					c.Produce("t", 0, "b")
					wantValues(t, c.Consume("t", 0), "a", "b")
				})
			})
		}
	}
}

// The first broker to return must not remain the only candidate for a log that it cannot serve.
func TestAWholeClusterRestartsWithAFailedDirectory(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{modeELR, modeNoELR} {
		runInMode(t, mode, func(t *testing.T, c *Cluster) {
			first := c.Node(2)
			first.Stop()
			first.Properties = []string{"log.dirs=/one,/two"}
			first.Wipe()
			first.Start()
			c.CreateTopicOn("t", []int32{2, 3, 4})
			c.Produce("t", 0, "a")
			moveTo(c, first, "/two")
			awaitLogIn(c, first, "/two")
			time.Sleep(10 * time.Second)
			for _, n := range c.Nodes {
				n.Kill()
			}
			breakDir(c, first, "/two")
			c.Start(c.Node(1))
			first.Launch()
			time.Sleep(2 * time.Second)
			c.Start(c.Node(3), c.Node(4))
			time.Sleep(time.Minute) // The leader waits 30 s for the missing replica.
			c.AwaitISR("t", 0, 3, 4)
			wantValues(t, c.Consume("t", 0), "a")
		})
	}
}

// The broker that crashed last must remain the candidate, as it does when both sessions time out.
func TestACrashLeavesNoISRToABrokerThatFellSilentBefore(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{modeELR, modeNoELR} {
		runInMode(t, mode, func(t *testing.T, c *Cluster) {
			c.CreateTopicOn("t", []int32{3, 4})
			c.Produce("t", 0, "a")
			c.PowerOff(KeepUnsynced, c.Node(4))
			time.Sleep(4 * time.Second)
			c.Node(3).Kill()
			time.Sleep(time.Second)
			c.Node(3).Start()
			time.Sleep(time.Minute) // The leader waits 30 s for the missing replica.
			c.Produce("t", 0, "b")
			wantValues(t, c.Consume("t", 0), "a", "b")
		})
	}
}

func TestLiveBrokersAreNotFenced(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 3, Brokers: 1}, func(t *testing.T, c *Cluster) {
		c.Add(5, Broker, "advertised.listeners=PLAINTEXT://node5:1").Start() // always refuses the controllers
		c.Net.Reset(c.ActiveController().Host, "node4")
		time.Sleep(time.Second)
		c.PowerOff(KeepUnsynced, c.ActiveController())
		time.Sleep(20 * time.Second)
		if strings.Contains(c.log.text(""), "fencing") {
			t.Error("a live broker was fenced")
		}
	})
}

func TestTheOthersTakeOverFromAnImpairedActiveController(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		impair func(n, other *Node)
		reason string
	}{
		"cannot send":        {func(n, other *Node) { n.cluster.Net.Block(n.Host, other.Host) }, "no controller"},
		"cannot receive":     {func(n, other *Node) { n.cluster.Net.Block(other.Host, n.Host) }, "no controller"},
		"full metadata disk": {func(n, _ *Node) { n.fillMetadataDisk() }, "stalled or full"},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Combined: 3}, func(t *testing.T, c *Cluster) {
				n := c.ActiveController()
				followers := c.topicLedBy(n)
				for _, other := range c.Except(n) {
					tc.impair(n, other)
				}
				c.AwaitISR("t", 0, followers...)
				n.awaitReadiness(tc.reason)
				c.Net.Heal()
				n.Faults().Clear()
				c.AwaitConverged("t", 0)
				n.awaitReadiness("")
				wantValues(t, c.Consume("t", 0), "a")
			})
		})
	}
}

func TestAMinorityRefusesChangesAndStillStops(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3}, func(t *testing.T, c *Cluster) {
		last := c.Except(c.ActiveController())[0]
		c.PowerOff(KeepUnsynced, c.Except(last)...)
		wantOutcome(t, last.setKRaftVersion(1, meta.UpgradeOnly), kerr.RequestTimedOut)
		began := time.Now()
		if last.Stop(); time.Since(began) > 5*time.Second {
			t.Errorf("stopping took %v on the virtual clock", time.Since(began))
		}
	})
}

func TestARollingRestartThatWaitsForReadinessKeepsTheISRFull(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 3, Brokers: 3, Dynamic: true}, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 1, 3, "min.insync.replicas=2")
		for _, n := range c.Nodes {
			n.Stop()
			c.Produce("t", 0, n.Host)
			n.Start()
			n.awaitReadiness("")
			if p := c.AwaitPartition("t", 0, func(Partition) bool { return true }); len(p.ISR) != 3 {
				t.Fatalf("%s is ready with the ISR %v", n.Host, p.ISR)
			}
		}
		wantValues(t, c.Consume("t", 0), "node1", "node2", "node3", "node4", "node5", "node6")
	})
}

func TestAWholeClusterRestartsWithoutABrokerThatDiedWhileItWaited(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{modeELR, modeNoELR} {
		runInMode(t, mode, func(t *testing.T, c *Cluster) {
			c.CreateTopicOn("t", []int32{2, 3, 4})
			c.Produce("t", 0, "a")
			for _, n := range c.Nodes {
				n.Kill()
			}
			c.Start(c.Node(1))
			c.Node(2).Launch()
			time.Sleep(time.Second)
			c.PowerOff(KeepUnsynced, c.Node(2))
			time.Sleep(4 * time.Second)
			c.Start(c.Node(3), c.Node(4))
			time.Sleep(time.Minute)
			wantValues(t, c.Consume("t", 0), "a")
		})
	}
}
