//go:build long

package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/share"
)

func TestOversizedTransactionDoesNotBlockOtherTimeouts(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(txnStateTopic, []int32{1})
		for id, topic := range map[string]string{"a": strings.Repeat("t", 200), "b": "t"} {
			c.CreateTopicOn(topic, []int32{1})
			p := c.Producer(kgo.TransactionalID(id), kgo.TransactionTimeout(time.Minute))
			c.must(p.BeginTransaction())
			c.must(p.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr())
		}
		setUncheckedConfig(c, txnStateTopic, "max.message.bytes", "200")
		time.Sleep(3 * time.Minute)
		if stable, err := c.Node(1).listOffset(t.Context(), "t", 0, -1); stable != 2 {
			t.Errorf("the last stable offset is %d, want 2: %v", stable, err)
		}
	})
}

// joinClassicMembers joins static members, named from 0, to the group g.
func joinClassicMembers(c *Cluster, count, userDataBytes int) {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{"t"}, UserData: make([]byte, userDataBytes)}
	for i := range count {
		joined := askLeader(c, offsetsTopic, &kmsg.JoinGroupRequest{
			Version: 5, Group: "g", InstanceID: new(fmt.Sprint(i)), ProtocolType: "consumer",
			SessionTimeoutMillis: 1_800_000, RebalanceTimeoutMillis: 1_800_000,
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
		}, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
		if joined.ErrorCode != 0 {
			c.t.Fatalf("join of member %d: error %d", i, joined.ErrorCode)
		}
	}
}

func TestMemberTimesOutOfAGroupThatIsTooLargeToDowngrade(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(offsetsTopic, []int32{1})
		c.CreateTopicOn("t", []int32{1})
		joinConsumerGroup(c, "t")
		joinClassicMembers(c, 10, 120_000)
		time.Sleep(time.Minute)
		described := askLeader(c, offsetsTopic, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}},
			func(r *kmsg.ConsumerGroupDescribeResponse) int16 { return r.Groups[0].ErrorCode })
		if got := len(described.Groups[0].Members); got != 10 {
			t.Errorf("the group has %d members, want the 10 classic ones", got)
		}
	})
}

func TestBrokersRetentionBytesDoesNotDeleteShareState(t *testing.T) {
	t.Parallel()
	config := Config{Combined: 1, Properties: []string{
		"log.retention.bytes=1", "log.roll.ms=5000", "log.retention.check.interval.ms=1000",
	}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(offsetsTopic, []int32{1})
		c.CreateTopicOn(shareStateTopic, []int32{1}, "retention.ms=-1") // as Apache Kafka creates it
		c.CreateTopicOn("t", []int32{1}, "retention.bytes=-1")
		c.Produce("t", 0, "a", "b")
		rewindShareGroup(c)
		s := &shareConsumer{t: t, c: c, topicID: idOfTopic(t, c.Node(1), "t")}
		s.process(0, share.AckAccept)
		for range 3 {
			time.Sleep(10 * time.Second)
			askLeader(c, offsetsTopic, &kmsg.AlterShareGroupOffsetsRequest{
				GroupID: "busy", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
					{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 1}}},
				},
			}, func(r *kmsg.AlterShareGroupOffsetsResponse) int16 { return r.ErrorCode })
		}
		c.Node(1).Stop()
		c.Node(1).Start()
		s.process(1, share.AckAccept)
	})
}

func TestStaticMemberReturnsToAGroupThatIsAlmostTooLargeToDowngrade(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(offsetsTopic, []int32{1})
		c.CreateTopicOn("t", []int32{1})
		join := consumerJoinRequest("t")
		join.InstanceID = new("9")
		for i := range 1500 { // The member's earlier subscription is written again when it is replaced.
			join.SubscribedTopicNames = append(join.SubscribedTopicNames, fmt.Sprint(strings.Repeat("x", 100), i))
		}
		askLeader(c, offsetsTopic, join, func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode })
		joinClassicMembers(c, 10, 85_000)
	})
}

func TestGroupWithOneLargeMemberIsDowngraded(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(offsetsTopic, []int32{1})
		c.CreateTopicOn("t", []int32{1})
		joinConsumerGroup(c, "t")
		joinClassicMembers(c, 1, 900_000)
		time.Sleep(time.Minute)
		listed := askLeader(c, offsetsTopic, &kmsg.ListGroupsRequest{},
			func(r *kmsg.ListGroupsResponse) int16 { return r.ErrorCode })
		if got := listed.Groups[0].GroupType; !strings.EqualFold(got, "classic") {
			t.Errorf("the group's type is %s", got)
		}
	})
}
