//go:build long

package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// productionTimeouts are those of docs/how-to/by-hand.md.
var productionTimeouts = []string{
	"broker.session.timeout.ms=2000", "broker.heartbeat.interval.ms=250",
	"controller.quorum.fetch.timeout.ms=1000", "controller.quorum.request.timeout.ms=1000",
	"controller.quorum.election.timeout.ms=500",
}

const slowSync = 600 * time.Millisecond

// runWithBothTimeouts runs a test on three combined nodes and a broker, which are not started yet.
func runWithBothTimeouts(t *testing.T, test func(*testing.T, *Cluster)) {
	for name, timeouts := range map[string][]string{"defaults": nil, "production": productionTimeouts} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Combined: 3, Brokers: 1, Properties: timeouts, Stopped: true}, test)
		})
	}
}

// delayMetadataSyncs leaves out the other logs, which may sync under a mutex and so stop the virtual clock.
// The explorer delays those too.
func delayMetadataSyncs(d time.Duration, nodes ...*Node) {
	for _, n := range nodes {
		n.Faults().DelaySyncs(quorumLogDir, d)
	}
}

func (c *Cluster) countLogged(text string) int { return strings.Count(c.log.text(""), text) }

func (c *Cluster) awaitISRWithout(gone *Node) {
	var ids []int32
	for _, n := range c.Except(gone) {
		ids = append(ids, n.ID)
	}
	c.AwaitISR("t", 0, ids...)
}

func TestSlowSyncsDeposeNobody(t *testing.T) {
	t.Parallel()
	runWithBothTimeouts(t, func(t *testing.T, c *Cluster) {
		c.Start()
		active, elections := c.ActiveController(), c.countLogged("to candidate")
		for _, delay := range []time.Duration{slowSync, 6 * time.Second} {
			for _, slow := range [][]*Node{{active}, c.Except(active), c.Nodes} {
				delayMetadataSyncs(delay, slow...)
				time.Sleep(30 * time.Second)
				delayMetadataSyncs(0, slow...)
				if c.countLogged("to candidate") > elections || c.countLogged("fencing a broker") > 0 {
					t.Fatalf("syncs of %v on %d nodes cause an election or a fence", delay, len(slow))
				}
			}
		}
		if c.countLogged("deadline exceeded") > 0 {
			t.Error("a heartbeat or a fetch waited for a sync")
		}
	})
}

func TestSlowSyncsStillElectAndServe(t *testing.T) {
	t.Parallel()
	runWithBothTimeouts(t, func(t *testing.T, c *Cluster) {
		for _, n := range c.Nodes {
			n.Launch()
			delayMetadataSyncs(slowSync, n)
		}
		c.Start()
		active := c.ActiveController()
		c.topicLedBy(active)
		c.PowerOff(KeepUnsynced, active)
		c.awaitISRWithout(active)
		c.Produce("t", 0, "b")
		wantValues(t, c.Consume("t", 0), "a", "b")
		if n := c.countLogged("fencing a broker"); n != 1 {
			t.Errorf("%d brokers were fenced", n)
		}
	})
}

func TestSlowSyncsInZooKeeperMode(t *testing.T) {
	t.Parallel()
	Run(t, Config{ZooKeepers: 3, Brokers: 3, Stopped: true}, func(t *testing.T, c *Cluster) {
		for _, z := range c.ZooKeepers {
			z.Stop()
		}
		for _, z := range c.ZooKeepers {
			z.SyncDelay = slowSync
			z.Start()
		}
		c.Start()
		for _, z := range c.ZooKeepers { // One of them leads.
			z.Stop()
			time.Sleep(20 * time.Second)
			c.CreateTopic(z.Host, 1, 3)
			z.Start()
			time.Sleep(10 * time.Second)
		}
		controller := c.ZKController()
		c.topicLedBy(controller)
		c.PowerOff(KeepUnsynced, controller)
		c.awaitISRWithout(controller)
		c.Produce("t", 0, "b")
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

func TestAHungMetadataDiskIsGivenUp(t *testing.T) {
	t.Parallel()
	runWithBothTimeouts(t, func(t *testing.T, c *Cluster) {
		c.Start()
		hung := c.ActiveController()
		c.topicLedBy(hung)
		delayMetadataSyncs(time.Hour, hung)
		time.Sleep(25 * time.Second)
		for _, other := range c.Except(hung) {
			if other.Server().SeesBroker(hung.ID) {
				t.Errorf("%s still lists the node with the hung disk", other.Host)
			}
		}
		c.CreateTopic("u", 1, 3)
		delayMetadataSyncs(0, hung)
		c.AwaitConverged("t", 0)
	})
}

func TestASilentNodeCostsOneSession(t *testing.T) {
	t.Parallel()
	for _, active := range []bool{false, true} {
		t.Run(fmt.Sprint("active controller ", active), func(t *testing.T) {
			Run(t, Config{Combined: 3, Brokers: 1, Properties: productionTimeouts}, func(t *testing.T, c *Cluster) {
				victim := c.ActiveController()
				if !active {
					victim = c.Except(victim)[0]
				}
				c.topicLedBy(victim)
				c.PowerOff(KeepUnsynced, victim)
				time.Sleep(2200 * time.Millisecond)
				for _, n := range c.Except(victim) {
					if n.Server().SeesBroker(victim.ID) {
						t.Errorf("%s still lists the silent node", n.Host)
					}
				}
				time.Sleep(10 * time.Second)
				if n := c.countLogged("fencing a broker"); n != 1 {
					t.Errorf("%d brokers were fenced", n)
				}
			})
		})
	}
}

// The Helm chart's session is long enough for the pods that still send a heartbeat every 2 s.
func TestRollingOutShortTimeoutsExpiresNoSession(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3, Brokers: 1}, func(t *testing.T, c *Cluster) {
		for _, n := range c.Nodes {
			n.Stop()
			n.Properties = append([]string{"broker.session.timeout.ms=3000"}, productionTimeouts[1:]...)
			n.Start()
			time.Sleep(20 * time.Second)
		}
		if c.countLogged("its session timed out") > 0 {
			t.Error("a session timed out")
		}
	})
}

// The node has acted on records that its own log lacks, which must not look like restored controllers.
func TestActiveControllerLosesWhatOnlyItsFollowersHaveSynced(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3}, func(t *testing.T, c *Cluster) {
		active := c.ActiveController()
		delayMetadataSyncs(time.Hour, active)
		c.topicLedBy(active)
		time.Sleep(3 * time.Second)
		c.PowerOff(LoseUnsynced, active)
		active.Start()
		c.AwaitConverged("t", 0)
		wantValues(t, c.Consume("t", 0), "a")
	})
}

func TestSlowSyncsAllowAControlledShutdown(t *testing.T) {
	t.Parallel()
	runWithBothTimeouts(t, func(t *testing.T, c *Cluster) {
		c.Start()
		broker := c.Nodes[3]
		c.topicLedBy(broker)
		delayMetadataSyncs(1500*time.Millisecond, c.Except(broker)...)
		time.Sleep(5 * time.Second)
		broker.Stop()
		delayMetadataSyncs(0, c.Except(broker)...)
		if c.countLogged("without a controlled shutdown") > 0 {
			t.Error("the broker gave up its controlled shutdown")
		}
	})
}

// Apache's new controller gives each broker a whole session, so a pause of 10 s loses nothing there.
func TestASilentControllerKeepsItsSessionIfFencingWouldLoseRecords(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3, Brokers: 1}, func(t *testing.T, c *Cluster) {
		active, other := c.ActiveController(), c.Nodes[3]
		c.CreateTopicOn("t", []int32{active.ID, other.ID}, "min.insync.replicas=1", "unclean.leader.election.enable=true")
		other.Stop()
		c.AwaitISR("t", 0, active.ID)
		c.Isolate(active)
		time.Sleep(10 * time.Second)
		if !c.Except(active, other)[0].Server().SeesBroker(active.ID) {
			t.Error("the last in-sync replica was fenced early")
		}
		c.Net.Heal()
	})
}
