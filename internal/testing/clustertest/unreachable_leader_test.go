//go:build long

package clustertest

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/core/meta"
)

// withLeaderOnBroker2 runs a test in which broker 2 leads topic t, and brokers 3 and 4 follow.
func withLeaderOnBroker2(t *testing.T, test func(*testing.T, *Cluster)) {
	t.Helper()
	config := Config{Controllers: 1, Brokers: 3, Properties: []string{"leader.imbalance.check.interval.seconds=10"}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3, 4}, "min.insync.replicas=2")
		c.Produce("t", 0, "a")
		test(t, c)
	})
}

func closePort(c *Cluster, n *Node) {
	for _, other := range c.Except(n) {
		c.Net.Refuse(other.Host, n.Host)
	}
}

// writeAndWait sends a record, and returns what a broker knows of topic t 100 seconds later.
func writeAndWait(t *testing.T, n *Node, value string, options ...kgo.Opt) *meta.Partition {
	t.Helper()
	n.cluster.Producer(options...).Produce(t.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}, nil)
	time.Sleep(100 * time.Second)
	return n.Server().Image().Topic("t").Partition(0)
}

func TestUnreachableLeader_HandsOverUntilItIsRepaired(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*Cluster){
		"closed port": func(c *Cluster) { closePort(c, c.Node(2)) },
		"cut off": func(c *Cluster) {
			c.Net.Partition("node2", "node3")
			c.Net.Partition("node2", "node4")
		},
		"one follower is down": func(c *Cluster) {
			c.Node(4).Stop()
			closePort(c, c.Node(2))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withLeaderOnBroker2(t, func(t *testing.T, c *Cluster) {
				fault(c)
				if p := writeAndWait(t, c.Node(2), "b"); p.LeaderEpoch != 1 {
					t.Fatalf("%+v, want one election", p)
				}
				c.Produce("t", 0, "c")
				c.Net.Heal()
				if p := writeAndWait(t, c.Node(2), "d"); p.Leader != 2 {
					t.Fatalf("%+v, want the preferred leader", p)
				}
				wantValues(t, c.Consume("t", 0), "a", "b", "c", "d")
			})
		})
	}
}

func TestUnreachableLeader_ReturnsALeadershipThatItGotUnderLoad(t *testing.T) {
	t.Parallel()
	withLeaderOnBroker2(t, func(t *testing.T, c *Cluster) {
		closePort(c, c.Node(2))
		writeAndWait(t, c.Node(2), "b")
		c.Net.Partition("node3", "node4") // The next record stays above the high watermark.
		early := c.Producer(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		if err := early.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("c")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if _, err := c.Admin().ElectLeaders(t.Context(), kadm.ElectPreferredReplica, nil); err != nil {
			t.Fatal(err)
		}
		if p := writeAndWait(t, c.Node(2), "d"); p.Leader != 3 || p.LeaderEpoch != 3 {
			t.Fatalf("%+v, want broker 3 to lead again", p)
		}
		wantValues(t, c.Consume("t", 0), "a", "b", "c", "d")
	})
}

func TestUnreachableLeader_KeepsWhatItAloneAcknowledged(t *testing.T) {
	t.Parallel()
	withLeaderOnBroker2(t, func(t *testing.T, c *Cluster) {
		closePort(c, c.Node(2))
		p := writeAndWait(t, c.Node(2), "b", kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		if p.LeaderEpoch != 0 {
			t.Error("the leader has changed")
		}
		c.Net.Heal()
		c.AwaitISR("t", 0, 2, 3, 4)
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

func TestUnreachableLeader_StaysIfNobodyWouldLeadBetter(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*Cluster){
		"dead followers": func(c *Cluster) { c.Isolate(c.Node(3), c.Node(4)) },
		"no quorum": func(c *Cluster) {
			closePort(c, c.Node(2))
			c.Node(1).Kill()
		},
		"all links are broken": func(c *Cluster) {
			c.Net.Partition("node2", "node3")
			c.Net.Partition("node2", "node4")
			c.Net.Partition("node3", "node4")
		},
		"the only follower is cut off": func(c *Cluster) {
			c.Node(4).Stop()
			c.Net.Partition("node2", "node3")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withLeaderOnBroker2(t, func(t *testing.T, c *Cluster) {
				fault(c)
				if p := writeAndWait(t, c.Node(2), "b"); p.LeaderEpoch != 0 {
					t.Errorf("%+v, want no election", p)
				}
				early := c.Producer(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(),
					kgo.SeedBrokers(c.Node(2).Addr()), kgo.RecordRetries(1))
				if err := early.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
					t.Errorf("acks=1: %v", err)
				}
			})
		})
	}
}

func TestUnreachableLeader_HandsOverInZooKeeperMode(t *testing.T) {
	t.Parallel()
	for _, isController := range []bool{false, true} {
		t.Run(fmt.Sprint("controller ", isController), func(t *testing.T) {
			Run(t, Config{ZooKeepers: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
				leader := c.ZKController()
				if !isController {
					leader = c.Except(leader)[0]
				}
				others := c.Except(leader)
				c.CreateTopicOn("t", []int32{leader.ID, others[0].ID, others[1].ID}, "min.insync.replicas=2")
				c.Produce("t", 0, "a")
				closePort(c, leader)
				if p := writeAndWait(t, others[0], "b"); int32(p.Leader) != others[0].ID {
					t.Fatalf("%+v, want broker %d to lead", p, others[0].ID)
				}
				c.Produce("t", 0, "c")
				c.Net.Heal()
				c.AwaitISR("t", 0, 1, 2, 3)
				wantValues(t, c.Consume("t", 0), "a", "b", "c")
			})
		})
	}
}

func TestUnreachableLeader_IsNotElectedAfterItsRestart(t *testing.T) {
	t.Parallel()
	withLeaderOnBroker2(t, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("pair", []int32{3, 2}) // Broker 2 fetches this one at once, so its own traffic works.
		c.Node(2).Stop()
		closePort(c, c.Node(2))
		c.Node(2).Start()
		if p := writeAndWait(t, c.Node(3), "b"); p.LeaderEpoch != 1 || len(p.ISR) != 3 {
			t.Fatalf("%+v, want broker 2 to follow", p)
		}
		c.Net.Heal()
		if p := writeAndWait(t, c.Node(3), "c"); p.Leader != 2 {
			t.Fatalf("%+v, want the preferred leader", p)
		}
	})
}

func TestUnreachableLeader_IsTheLastChoiceForNewLeaderships(t *testing.T) {
	t.Parallel()
	withLeaderOnBroker2(t, func(t *testing.T, c *Cluster) {
		closePort(c, c.Node(2))
		writeAndWait(t, c.Node(2), "b")
		c.CreateTopicOn("new", []int32{2, 4, 3})
		c.Node(3).Stop()
		for _, topic := range []string{"t", "new"} {
			if p := c.Node(1).Server().Image().Topic(topic).Partition(0); p.Leader != 4 {
				t.Errorf("%s: %+v, want broker 4 to lead", topic, p)
			}
		}
		c.Node(4).Stop()
		if p := c.Node(1).Server().Image().Topic("t").Partition(0); p.Leader != 2 {
			t.Errorf("%+v, want the last replica to lead", p)
		}
	})
}
