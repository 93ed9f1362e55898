//go:build long

package clustertest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
)

// Default quotas throttle a client on whichever broker leads. They never slow down the brokers' own requests.
func TestClientQuotasFollowTheLeaderAndSpareReplication(t *testing.T) {
	t.Parallel()
	Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
		placeCoordinators(c)
		askLeader(c, "t", &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}},
			Ops: []kmsg.AlterClientQuotasRequestEntryOp{
				{Key: "producer_byte_rate", Value: 1000}, {Key: "consumer_byte_rate", Value: 1},
			},
		}}}, func(r *kmsg.AlterClientQuotasResponse) int16 { return r.Entries[0].ErrorCode })
		records, err := batch.Build(nil, batch.MetaWithoutProducer(0, 0, time.Now().UnixMilli()), []batch.Record{{Value: make([]byte, 20_000)}})
		c.must(err)
		for _, isr := range [][]int32{{5, 2, 3}, {2, 3}} {
			c.AwaitISR("t", 0, isr...)
			resp := askLeader(c, "t", &kmsg.ProduceRequest{
				Version: 12, Acks: -1, TimeoutMillis: 1000,
				Topics: []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}},
			}, func(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
			if resp.ThrottleMillis == 0 {
				t.Errorf("broker %d did not throttle the producer", isr[0])
			}
			c.Node(isr[0]).Kill()
		}
	})
}

func TestClientQuotasSpareACatchUp(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=2")
		c.Produce("t", 0, "a")
		askLeader(c, "t", &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id"}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "consumer_byte_rate", Value: 1}},
		}}}, func(r *kmsg.AlterClientQuotasResponse) int16 { return r.Entries[0].ErrorCode })
		time.Sleep(time.Second)
		c.Node(3).Kill()
		time.Sleep(2 * time.Second)
		c.Node(2).Kill()
		c.must(c.Node(2).Disk.RemoveAll("/data/t-0"))
		c.Start(c.Node(2), c.Node(3))
		c.AwaitISR("t", 0, 2, 3)
		if end, err := c.Leader("t", 0).listOffset(t.Context(), "t", 0, -1); end != 1 {
			t.Errorf("the log ends at %d, want 1: %v", end, err)
		}
	})
}
