//go:build long

package clustertest

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

func TestStoppingCoordinatorRedirectsTransactionalOffsets(t *testing.T) {
	t.Parallel()
	runInAllModes(t, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(offsetsTopic, []int32{2, 3})
		c.CreateTopicOn("t", []int32{4})
		id := askLeader(c, "t", &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}},
			func(r *kmsg.MetadataResponse) int16 { return r.Topics[0].ErrorCode }).Topics[0].TopicID
		commit := func() kerr.Code {
			resp, err := (&kmsg.TxnOffsetCommitRequest{
				TransactionalID: "x", Group: "g", Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{
					{Topic: "t", TopicID: id, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}}},
				},
			}).RequestWith(t.Context(), c.Node(2))
			c.must(err)
			return kerr.Code(resp.Topics[0].Partitions[0].ErrorCode)
		}
		commitOffset(c, "", -1, 1)
		commit()
		c.Node(2).Terminate()
		time.Sleep(time.Second)
		if code := commit(); code != kerr.NotCoordinator {
			t.Errorf("a second after SIGTERM: %v", code)
		}
		listed, err := (&kmsg.MetadataRequest{}).RequestWith(t.Context(), c.Node(3))
		c.must(err)
		if !slices.ContainsFunc(listed.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == 2 }) {
			t.Error("the stopping broker is no longer listed")
		}
		c.must(c.Node(2).AwaitExit())
	})
}
