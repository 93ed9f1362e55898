//go:build long

package clustertest

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func deleteRecordsBefore(t *testing.T, leader *Node, offset int64) error {
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.TimeoutMillis = 2000
	req.Topics = []kmsg.DeleteRecordsRequestTopic{
		{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}},
	}
	resp, err := leader.Request(t.Context(), req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].ErrorCode)
}

func TestDeletedRecordsStayDeletedOnAKilledFollower(t *testing.T) {
	t.Parallel()
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3})
		c.Produce("t", 0, "a", "b", "c")
		c.must(deleteRecordsBefore(t, c.Node(2), 2))
		c.Node(2).Kill()
		c.Node(3).Kill()
		c.Node(3).Start()
		c.Node(2).Start()
		for _, id := range []int32{2, 3} {
			c.AwaitISR("t", 0, 2, 3)
			c.Node(id).Stop()
			wantValues(t, c.Consume("t", 0), "c")
			c.Node(id).Start()
		}
	})
}

// A stopped replica in the ELR can be elected without fetching again.
func TestDeleteRecordsWaitsForEligibleLeaderReplicas(t *testing.T) {
	t.Parallel()
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=2")
		c.Produce("t", 0, "a", "b", "c")
		c.Node(3).Stop()
		c.AwaitISR("t", 0, 2)
		if err := deleteRecordsBefore(t, c.Node(2), 2); !errors.Is(err, kerr.RequestTimedOut) {
			t.Fatalf("with the other replica stopped: %v", err)
		}
		c.Node(3).Start()
		c.AwaitISR("t", 0, 2, 3)
		c.Node(2).Kill()
		awaitLeader(c, 3)
		wantValues(t, c.Consume("t", 0), "c")
	})
}

// The answer that makes the old leader truncate is the only one in which the idle partition's offsets change.
func TestFollowerLearnsTheLogStartAfterTruncating(t *testing.T) {
	t.Parallel()
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3})
		c.Produce("t", 0, "a", "b")
		c.Isolate(c.Node(2))
		produceOnce(t, c.Node(2), 1, "lost")
		awaitLeader(c, 3)
		c.must(deleteRecordsBefore(t, c.Node(3), 1))
		c.Net.Heal()
		c.AwaitISR("t", 0, 2, 3)
	})
}

func TestReplicaOfAOnceCompactedTopicRestarts(t *testing.T) {
	t.Parallel()
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "cleanup.policy=compact", "segment.bytes=1048576",
			"min.cleanable.dirty.ratio=0")
		producer := c.Producer(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for _, key := range "abbcd" {
			r := &kgo.Record{Topic: "t", Key: []byte{byte(key)}, Value: []byte(strings.Repeat("x", 600_000))}
			c.must(producer.ProduceSync(t.Context(), r).FirstErr())
		}
		time.Sleep(time.Minute)
		req := kmsg.NewPtrAlterConfigsRequest() // All configs return to their defaults but this one.
		req.Resources = []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "segment.bytes", Value: new("1048576")}},
		}}
		_, err := c.Node(2).Request(t.Context(), req)
		c.must(err)
		c.Node(3).Stop()
		c.Node(3).Wipe()
		c.Node(3).Start()
		c.AwaitISR("t", 0, 2, 3)
		c.Node(3).Stop()
		c.Node(3).Start()
		c.AwaitISR("t", 0, 2, 3)
		c.Node(2).Stop()
		if got := len(c.Records("t", 0)); got != 4 {
			t.Errorf("%d records", got)
		}
	})
}

// The copy has all records, so the other replica has nothing to offer but its log start.
func TestDeletedRecordsStayDeletedOnAnOldCopy(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3})
		c.Produce("t", 0, "a", "b", "c")
		early := c.Node(2).Disk.AfterKill()
		c.must(deleteRecordsBefore(t, c.Node(2), 2))
		c.Node(3).Stop()
		c.AwaitISR("t", 0, 2)
		c.Node(2).Stop()
		c.Node(2).Disk = early
		c.Start()
		c.AwaitISR("t", 0, 2, 3)
		wantValues(t, c.Consume("t", 0), "c")
	})
}
