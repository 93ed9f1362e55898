package clustertest

import (
	"cmp"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/peer"
)

const (
	offsetsTopic    = "__consumer_offsets"
	txnStateTopic   = "__transaction_state"
	shareStateTopic = "__share_group_state"
)

// coordinatorCluster has four brokers, 2 to 5, that can fail without disturbing the controller.
var coordinatorCluster = Config{Controllers: 1, Brokers: 4}

// placeCoordinators gives each kind of coordinator one partition, with a leader of its own: broker 2 for
// groups, 3 for transactions and 4 for share state. Broker 5 leads the topic t.
func placeCoordinators(c *Cluster) (topicID [16]byte) {
	c.CreateTopicOn(offsetsTopic, []int32{2, 3, 4}, "min.insync.replicas=2")
	c.CreateTopicOn(txnStateTopic, []int32{3, 4, 5}, "min.insync.replicas=2")
	c.CreateTopicOn(shareStateTopic, []int32{4, 5, 2}, "min.insync.replicas=2")
	c.CreateTopicOn("t", []int32{5, 2, 3}, "min.insync.replicas=2")
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}
	return askLeader(c, "t", req, func(r *kmsg.MetadataResponse) int16 { return r.Topics[0].ErrorCode }).Topics[0].TopicID
}

// askLeader repeats a request at the leader of a topic's first partition until code is 0. The version of req
// is an upper limit unless it is 0.
func askLeader[R kmsg.Response](c *Cluster, topic string, req kmsg.Request, code func(R) int16) (resp R) {
	limit := map[kmsg.Key]int16{kmsg.Key(req.Key()): cmp.Or(req.GetVersion(), req.MaxVersion())}
	c.Eventually(func(ctx context.Context) error {
		client := peer.New(peer.Config{
			Addr: peer.FixedAddr(c.Leader(topic, 0).Addr()), Network: c.Net.Host(ClientHost), MaxVersions: limit,
		})
		defer client.Close()
		answer, err := client.Call(ctx, req)
		if err != nil {
			return err
		}
		resp = answer.(R)
		if err := kerr.ErrorForCode(code(resp)); err != nil {
			return fmt.Errorf("%s: %w", kmsg.NameForKey(req.Key()), err)
		}
		return nil
	})
	return resp
}

// commitOffset commits an offset of t-0 for the group g.
func commitOffset(c *Cluster, member string, generation int32, offset int64) {
	req := &kmsg.OffsetCommitRequest{
		Version: 9, Group: "g", MemberID: member, Generation: generation,
		Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}},
		},
	}
	askLeader(c, offsetsTopic, req, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
}

// wantCommitted waits until no transaction is pending on the group's offset of t-0, and checks that offset.
func wantCommitted(t *testing.T, c *Cluster, want int64) {
	t.Helper()
	req := &kmsg.OffsetFetchRequest{
		Version: 7, Group: "g", RequireStable: true,
		Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}},
	}
	resp := askLeader(c, offsetsTopic, req, func(r *kmsg.OffsetFetchResponse) int16 {
		if r.ErrorCode != 0 {
			return r.ErrorCode
		}
		return r.Topics[0].Partitions[0].ErrorCode
	})
	if got := resp.Topics[0].Partitions[0].Offset; got != want {
		t.Fatalf("the committed offset is %d, want %d", got, want)
	}
}

func TestClassicGroupSurvivesItsCoordinator(t *testing.T) {
	t.Parallel()
	Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
		placeCoordinators(c)
		joined := askLeader(c, offsetsTopic, &kmsg.JoinGroupRequest{
			Version: 3, Group: "g", SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 30_000,
			ProtocolType: "test", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}},
		}, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
		askLeader(c, offsetsTopic,
			&kmsg.SyncGroupRequest{Version: 3, Group: "g", MemberID: joined.MemberID, Generation: joined.Generation},
			func(r *kmsg.SyncGroupResponse) int16 { return r.ErrorCode })
		commitOffset(c, joined.MemberID, joined.Generation, 7)
		c.PowerOff(LoseUnsynced, c.Node(2))
		wantCommitted(t, c, 7)
		commitOffset(c, joined.MemberID, joined.Generation, 8) // without joining again
	})
}

func TestConsumerGroupSurvivesItsCoordinator(t *testing.T) {
	t.Parallel()
	Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
		placeCoordinators(c)
		code := func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode }
		beat := &kmsg.ConsumerGroupHeartbeatRequest{
			Group: "g", MemberID: "m", RebalanceTimeoutMillis: 30_000, SubscribedTopicNames: []string{"t"},
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		time.Sleep(time.Second) // until every broker knows t
		beat.MemberEpoch = askLeader(c, offsetsTopic, beat, code).MemberEpoch
		commitOffset(c, "m", beat.MemberEpoch, 7)
		c.PowerOff(LoseUnsynced, c.Node(2))
		wantCommitted(t, c, 7)
		if got := askLeader(c, offsetsTopic, beat, code); got.MemberEpoch != beat.MemberEpoch || len(got.Assignment.Topics) != 1 {
			t.Errorf("the member had epoch %d; the new coordinator says %+v", beat.MemberEpoch, got)
		}
	})
}
