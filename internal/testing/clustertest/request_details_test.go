//go:build long

package clustertest

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/peer"
)

// The expected values in this file are those of Apache Kafka 4.4.

func TestCreateTopicsEchoesConfigsAsGiven(t *testing.T) {
	t.Parallel()
	given := map[string]string{"cleanup.policy": "delete, compact,delete", "min.cleanable.dirty.ratio": "0.50"}
	canonical := map[string]string{"cleanup.policy": "delete,compact", "min.cleanable.dirty.ratio": "0.5"}
	for name, config := range map[string]Config{"combined": {Combined: 1}, "forwarded": {Controllers: 1, Brokers: 1}} {
		t.Run(name, func(t *testing.T) {
			Run(t, config, func(t *testing.T, c *Cluster) {
				configs := map[string]*string{}
				for key, value := range given {
					configs[key] = &value
				}
				created, err := c.Admin().CreateTopic(t.Context(), 1, 1, configs, "t")
				if err != nil {
					t.Fatal(err)
				}
				for key, want := range given {
					if got := created.Configs[key]; got.MaybeValue() != want {
						t.Errorf("CreateTopics shows %s=%q, want %q", key, got.MaybeValue(), want)
					}
				}
				described := askLeader(c, "t", &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
					{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"},
				}}, func(r *kmsg.DescribeConfigsResponse) int16 { return r.Resources[0].ErrorCode })
				for _, got := range described.Resources[0].Configs {
					if want, set := canonical[got.Name]; set && *got.Value != want {
						t.Errorf("DescribeConfigs shows %s=%q, want %q", got.Name, *got.Value, want)
					}
				}
			})
		})
	}
}

// Clients would retry NOT_COORDINATOR for ever.
func TestEmptyTransactionalIDIsAnInvalidRequest(t *testing.T) {
	t.Parallel()
	Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
		placeCoordinators(c)
		commitOffset(c, "", -1, 7)
		p := newTxnProducer(t, c, true)
		for topic, want := range map[string]kerr.Code{"t": kerr.InvalidRequest, "absent": kerr.UnknownTopicOrPartition} {
			resp := askLeader(c, txnStateTopic, &kmsg.AddPartitionsToTxnRequest{
				Version: 3, ProducerID: p.id, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: []int32{0}}},
			}, func(*kmsg.AddPartitionsToTxnResponse) int16 { return 0 })
			if got := kerr.Code(resp.Topics[0].Partitions[0].ErrorCode); got != want {
				t.Errorf("AddPartitionsToTxn of %s: %v, want %v", topic, got, want)
			}
		}
		for _, version := range []int16{4, 5} {
			resp := askLeader(c, offsetsTopic, &kmsg.TxnOffsetCommitRequest{
				Version: version, Group: "g", ProducerID: p.id, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{
					{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 8}}},
				},
			}, func(*kmsg.TxnOffsetCommitResponse) int16 { return 0 })
			if got := kerr.Code(resp.Topics[0].Partitions[0].ErrorCode); got != kerr.InvalidRequest {
				t.Errorf("TxnOffsetCommit v%d: %v", version, got)
			}
		}
		wantCommitted(t, c, 7)
	})
}

func TestEmptyMemberIDIsAnUnknownMember(t *testing.T) {
	t.Parallel()
	Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
		placeCoordinators(c)
		askLeader(c, offsetsTopic, &kmsg.ConsumerGroupHeartbeatRequest{
			Group: "g", MemberID: "m", InstanceID: new("i"), RebalanceTimeoutMillis: 60_000,
			SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}, func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode })

		// Only a request without a member id is an administrator's.
		for want, member := range map[kerr.Code]*string{kerr.None: nil, kerr.UnknownMemberID: new("")} {
			resp := askLeader(c, offsetsTopic, &kmsg.OffsetFetchRequest{
				Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g", MemberID: member, MemberEpoch: -1}},
			}, func(*kmsg.OffsetFetchResponse) int16 { return 0 })
			if got := kerr.Code(resp.Groups[0].ErrorCode); got != want {
				t.Errorf("OffsetFetch: %v, want %v", got, want)
			}
		}

		// In version 0 the coordinator makes up an id, which is not that of the instance's member.
		leave := &kmsg.ConsumerGroupHeartbeatRequest{
			Group: "g", InstanceID: new("i"), MemberEpoch: -2, RebalanceTimeoutMillis: -1,
		}
		client := peer.New(peer.Config{
			Addr: peer.FixedAddr(c.Node(2).Addr()), Network: c.Net.Host(ClientHost),
			MaxVersions: map[kmsg.Key]int16{kmsg.ConsumerGroupHeartbeat: 0},
		})
		defer client.Close()
		resp, err := client.Call(t.Context(), leave)
		if err != nil {
			t.Fatal(err)
		}
		if got := kerr.Code(resp.(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode); got != kerr.FencedInstanceID {
			t.Errorf("a static member's leave: %v", got)
		}
	})
}
