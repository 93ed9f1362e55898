//go:build long

package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

func TestLaggingFollowersLeaveAndRejoinTheISR(t *testing.T) {
	t.Parallel()
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3, 4}, "min.insync.replicas=2")
		c.Net.Block("node4", "node2")
		c.Produce("t", 0, "a")
		c.AwaitISR("t", 0, 2, 3)
		c.Net.Block("node2", "node3")
		produceOnce(t, c.Node(2), 1, "b")
		c.AwaitISR("t", 0, 2)
		if code := produceOnce(t, c.Node(2), -1, "refused"); code != kerr.NotEnoughReplicas {
			t.Fatal(code)
		}
		wantValues(t, c.Consume("t", 0), "a")
		c.Net.Heal()
		c.AwaitConverged("t", 0)
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

// The last in-sync replica loses its unsynced records. The eligible leader replica has them (KIP-966).
func TestEligibleReplicaLeadsAfterTheLastISRMemberLosesPower(t *testing.T) {
	t.Parallel()
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=2")
		c.Produce("t", 0, "a")
		c.Node(3).Stop()
		c.PowerOff(LoseUnsynced, c.Node(2))
		c.Node(2).Start()
		awaitLeader(c, -1)
		c.Node(3).Start()
		c.AwaitConverged("t", 0)
		wantValues(t, c.Consume("t", 0), "a")
	})
}

func TestUncleanElectionOnlyWhenEnabled(t *testing.T) {
	t.Parallel()
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3})
		c.Produce("t", 0, "a")
		c.Node(3).Stop()
		c.Produce("t", 0, "given up")
		c.Node(2).Stop()
		c.Node(3).Start()
		time.Sleep(time.Minute)
		awaitLeader(c, -1)
		c.Admin().AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "unclean.leader.election.enable", Value: new("true")}}, "t")
		awaitLeader(c, 3)
		c.Produce("t", 0, "b")
		c.Node(2).Start()
		c.AwaitConverged("t", 0)
		wantValues(t, c.Consume("t", 0), "a", "b")
		if !strings.Contains(c.Node(2).Log(), "truncating committed records") {
			t.Error("the loss was not logged")
		}
	})
}

func TestThrottledReassignment(t *testing.T) {
	t.Parallel()
	for _, side := range []string{"leader", "follower"} {
		t.Run(side, func(t *testing.T) {
			config := threeBrokers
			config.Properties = []string{"replica.fetch.max.bytes=1000", "num.replica.fetchers=3"}
			Run(t, config, func(t *testing.T, c *Cluster) {
				c.CreateTopicOn("t", []int32{2}, side+".replication.throttled.replicas=0:2,0:3,0:4")
				for range 60 {
					produceOnce(t, c.Node(2), 1, strings.Repeat("x", 930))
				}
				admin := c.Admin()
				admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: side + ".replication.throttled.rate", Value: new("1000")}}, 2, 3, 4)
				reassign := func(replicas ...int32) {
					admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: replicas}})
				}
				reassign(2, 3)
				time.Sleep(30 * time.Second)
				if copied, _ := c.Node(3).Segments("t", 0); len(copied) < 20_000 || len(copied) > 40_000 {
					t.Fatalf("%d bytes in 30 virtual seconds at 1000 a second", len(copied))
				}
				reassign() // cancels
				c.AwaitPartition("t", 0, func(p Partition) bool { return len(p.Replicas) == 1 })
				reassign(3, 4)
				time.Sleep(time.Minute)
				c.AwaitISR("t", 0, 3, 4)
				c.AwaitConverged("t", 0)
				if got := len(c.Consume("t", 0)); got != 60 {
					t.Errorf("%d records", got)
				}
				if left, _ := c.Node(2).Segments("t", 0); len(left) > 0 {
					t.Error("the old replica is still there")
				}
			})
		})
	}
}

// The leader waits for a replica from the moment at which it asks the controller to add it to the ISR.
func TestAThrottleDoesNotHoldBackAReplicaThatHasCaughtUp(t *testing.T) {
	t.Parallel()
	for _, side := range []string{"leader", "follower"} {
		t.Run(side, func(t *testing.T) {
			Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
				c.CreateTopicOn("t", []int32{2}, side+".replication.throttled.replicas=*")
				produceOnce(t, c.Node(2), 1, strings.Repeat("x", 100_000)) // Its copy exceeds the quota for 10 s.
				admin, rate := c.Admin(), kadm.AlterConfig{Name: side + ".replication.throttled.rate", Value: new("1000")}
				admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{rate}, 2, 3)
				c.Net.Partition(c.Node(2).Host, c.Node(3).Host)
				admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {2, 3}}})
				c.AwaitPartition("t", 0, func(p Partition) bool { return len(p.Replicas) == 2 })
				c.Net.Heal()
				c.Isolate(c.Node(1))
				time.Sleep(2 * time.Second)
				for range 3 {
					if code := produceOnce(t, c.Node(2), -1, "a"); code != kerr.None {
						t.Fatal(code)
					}
				}
				original, _ := c.Node(2).Segments("t", 0)
				if copied, _ := c.Node(3).Segments("t", 0); len(copied) != len(original) {
					t.Errorf("%d of %d bytes were copied", len(copied), len(original))
				}
			})
		})
	}
}

func TestDeletedRecordsStayDeletedOnEveryReplica(t *testing.T) {
	t.Parallel()
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3, 4})
		c.Produce("t", 0, "a")
		c.Node(4).Stop()
		c.Produce("t", 0, "b", "c", "d")
		time.Sleep(5 * time.Second) // The partition is idle in the follower's session.
		resp, err := c.Admin().DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 3}}})
		if got := resp["t"][0]; err != nil || got.Err != nil || got.LowWatermark != 3 {
			t.Fatalf("DeleteRecords() = %+v, %v; want the low watermark 3 and no error", got, err)
		}
		c.Node(4).Start()
		c.AwaitISR("t", 0, 2, 3, 4)
		for _, id := range []int32{2, 3} {
			c.Node(id).Kill()
			awaitLeader(c, id+1)
			wantValues(t, c.Consume("t", 0), "d")
		}
	})
}

func TestNewReplicaCopiesACompactedLog(t *testing.T) {
	t.Parallel()
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
		producer := c.Producer()
		for i, key := range "abbbcad" {
			r := &kgo.Record{Topic: "t", Key: []byte{byte(key)}, Value: fmt.Appendf(nil, "%c%d", key, i)}
			if err := producer.ProduceSync(t.Context(), r).FirstErr(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Second)
		}
		time.Sleep(time.Minute)
		for _, id := range []int32{2, 3} { // first the follower's own compaction, then a copy of it
			c.Node(id).Wipe()
			c.Node(id).Start()
			c.AwaitISR("t", 0, 2, 3)
			wantValues(t, c.Consume("t", 0), "b3", "c4", "a5", "d6")
		}
	})
}

func TestConsumerReadsFromTheFollowerInItsRack(t *testing.T) {
	t.Parallel()
	runWithRacks(t, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3, 4})
		c.Produce("t", 0, "a")
		fetch := func(n *Node, offset int64) kmsg.FetchResponseTopicPartition {
			req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
			p.FetchOffset = offset
			req.Rack, req.MinBytes, req.MaxWaitMillis, p.PartitionMaxBytes = "node4", 1, 100, 1000
			req.Topics = []kmsg.FetchRequestTopic{{TopicID: idOfTopic(t, n, "t"), Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			resp, err := req.RequestWith(t.Context(), n)
			if err != nil {
				t.Fatal(err)
			}
			return resp.Topics[0].Partitions[0]
		}
		if got := fetch(c.Node(2), 0); got.PreferredReadReplica != 4 || len(got.RecordBatches) > 0 {
			t.Errorf("leader: %+v", got)
		}
		if got := fetch(c.Node(4), 0); got.PreferredReadReplica != -1 || got.HighWatermark != 1 || len(got.RecordBatches) == 0 {
			t.Errorf("follower: %+v", got)
		}
		c.Net.Partition("node4", "node2")
		c.Produce("t", 0, "b")
		c.AwaitISR("t", 0, 2, 3)
		time.Sleep(time.Second)
		for offset, want := range []int32{-1, 2, 2} { // It has offset 0, ends at 1, and lacks 2.
			got := fetch(c.Node(4), int64(offset))
			if got.ErrorCode != 0 || got.PreferredReadReplica != want || len(got.RecordBatches) > 0 != (want < 0) {
				t.Errorf("follower outside the ISR, offset %d: %+v", offset, got)
			}
		}
	})
}

func TestReplicationWithoutFetchSessions(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3, Properties: []string{"max.incremental.fetch.session.cache.slots=0"}}, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 6, 3, "min.insync.replicas=3")
		for n := range int32(6) {
			c.Produce("t", n, "a")
			c.AwaitConverged("t", n)
		}
	})
}

func TestAResignedLeaderNamesItsSuccessor(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]Config{"kraft": threeBrokers, "zk": {ZooKeepers: 1, Brokers: 3}} {
		t.Run(name, func(t *testing.T) {
			Run(t, config, func(t *testing.T, c *Cluster) {
				c.CreateTopicOn("t", []int32{2, 3})
				awaitLeader(c, 2)
				time.Sleep(time.Second)
				id := idOfTopic(t, c.Node(2), "t")
				for _, n := range c.Nodes {
					if n.ID != 2 {
						c.Net.Delay(n.Host, c.Node(2).Host, 20*time.Millisecond)
					}
				}
				c.Admin().AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {3, 2}}})
				time.Sleep(time.Second)
				admin := c.Admin()
				go admin.ElectLeaders(t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{"t": {0: {}}})
				seen := map[int32]int{}
				for range 300 {
					time.Sleep(2 * time.Millisecond)
					records, _ := batch.Build(nil, batch.MetaWithoutProducer(0, 0, time.Now().UnixMilli()), []batch.Record{{Value: []byte("a")}})
					resp, err := (&kmsg.ProduceRequest{Acks: 1, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{
						{Topic: "t", TopicID: id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
					}}).RequestWith(t.Context(), c.Node(2))
					if err != nil {
						t.Fatal(err)
					}
					if p := resp.Topics[0].Partitions[0]; p.ErrorCode != 0 {
						seen[p.CurrentLeader.LeaderID]++
					}
				}
				if len(seen) != 1 || seen[3] == 0 {
					t.Errorf("the errors named these leaders: %v", seen)
				}
			})
		})
	}
}
