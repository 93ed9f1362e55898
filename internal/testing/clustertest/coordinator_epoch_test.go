//go:build long

package clustertest

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Between JoinGroup and SyncGroup, a generation is only in the coordinator's memory.
func TestARebalanceOutlastsANewLeaderEpochOfItsCoordinator(t *testing.T) {
	t.Parallel()
	Run(t, coordinatorCluster, func(t *testing.T, c *Cluster) {
		placeCoordinators(c)
		joined := askLeader(c, offsetsTopic, &kmsg.JoinGroupRequest{
			Version: 3, Group: "g", SessionTimeoutMillis: 60_000, RebalanceTimeoutMillis: 60_000,
			ProtocolType: "test", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}},
		}, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })

		askLeader(c, offsetsTopic, &kmsg.AlterPartitionAssignmentsRequest{
			TimeoutMillis: 5000, AllowReplicationFactorChange: true,
			Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
				Topic:      offsetsTopic,
				Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{2, 3, 5}}},
			}},
		}, func(r *kmsg.AlterPartitionAssignmentsResponse) int16 { return r.ErrorCode })
		c.Eventually(func(context.Context) error {
			req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(offsetsTopic)}}}
			resp := askLeader(c, offsetsTopic, req, func(r *kmsg.MetadataResponse) int16 { return r.ErrorCode })
			if resp.Topics[0].Partitions[0].LeaderEpoch == 0 {
				return errors.New("the reassignment has not raised the leader epoch")
			}
			return nil
		})

		askLeader(c, offsetsTopic,
			&kmsg.SyncGroupRequest{Version: 3, Group: "g", MemberID: joined.MemberID, Generation: joined.Generation},
			func(r *kmsg.SyncGroupResponse) int16 { return r.ErrorCode })
		commitOffset(c, joined.MemberID, joined.Generation, 7)
		c.PowerOff(LoseUnsynced, c.Node(2))
		wantCommitted(t, c, 7)
	})
}
