//go:build long

package clustertest

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchCommittedOnce sends one read_committed fetch for partition t-0.
func fetchCommittedOnce(t *testing.T, n *Node, offset int64, maxBytes int32) kmsg.FetchResponseTopicPartition {
	t.Helper()
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.IsolationLevel, p.FetchOffset, p.PartitionMaxBytes = 1, offset, maxBytes
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: idOfTopic(t, n, "t"), Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := req.RequestWith(t.Context(), n)
	if err != nil {
		t.Fatal(err)
	}
	return resp.Topics[0].Partitions[0]
}

func TestFetch_ListsOnlyTheAbortsOfItsRecords(t *testing.T) {
	t.Parallel()
	properties := []string{"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1"}
	Run(t, Config{Combined: 1, Properties: properties}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{1})
		client := c.Producer(kgo.TransactionalID("x"))
		for range 20 {
			c.must(errors.Join(client.BeginTransaction(),
				client.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(),
				client.EndTransaction(t.Context(), kgo.TryAbort)))
		}
		if got := fetchCommittedOnce(t, c.Node(1), 4, 1).AbortedTransactions; len(got) != 1 || got[0].FirstOffset != 4 {
			t.Errorf("one batch at offset 4 comes with %+v", got)
		}
	})
}

// The only replica is damaged while it runs.
func TestFetch_DamageIsNotSentToConsumers(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{1})
		for i := range 3 {
			c.Produce("t", 0, fmt.Sprint("value-", i))
		}
		editSegment(t, c.Node(1), firstSegment, corruptText("value-1"))
		for offset, last := range []string{"value-0\x00", "", "value-2\x00"} {
			got := fetchCommittedOnce(t, c.Node(1), int64(offset), 1<<20)
			if !strings.HasSuffix(string(got.RecordBatches), last) ||
				(got.ErrorCode == kerr.CorruptMessage.Code) != (last == "") {
				t.Errorf("offset %d: error %d, %q", offset, got.ErrorCode, got.RecordBatches)
			}
		}
	})
}
