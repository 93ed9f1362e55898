package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

func TestFollowerChecksTheLeaderEpochBeforeItsRole(t *testing.T) {
	f := start(t)
	f.replicatedTopic("t")
	f.apply(leaderChange("t", 2, 1, 2))
	c := f.dial()
	for epoch, want := range map[int32]kerr.Code{
		-1: kerr.NotLeaderOrFollower, 0: kerr.FencedLeaderEpoch, 1: kerr.NotLeaderOrFollower, 2: kerr.UnknownLeaderEpoch,
	} {
		list := &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: epoch, Timestamp: -1}},
		}}}
		if got := kerr.Code(roundTrip[*kmsg.ListOffsetsResponse](c, list, 7).Topics[0].Partitions[0].ErrorCode); got != want {
			t.Errorf("ListOffsets at epoch %d: %v, want %v", epoch, got, want)
		}
		end := &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
			Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: epoch}},
		}}}
		got := kerr.Code(roundTrip[*kmsg.OffsetForLeaderEpochResponse](c, end, 4).Topics[0].Partitions[0].ErrorCode)
		if got != want {
			t.Errorf("OffsetForLeaderEpoch at epoch %d: %v, want %v", epoch, got, want)
		}
	}
}

func TestFetchOfAReplicaThatTheLeaderDoesNotKnowYet(t *testing.T) {
	f := start(t)
	f.replicatedTopic("t")
	for epoch, want := range map[int32]kerr.Code{-1: kerr.NotLeaderOrFollower, 0: kerr.UnknownLeaderEpoch} {
		req := fetchFrom("t", 0, 0)
		req.ReplicaID, req.Topics[0].Partitions[0].CurrentLeaderEpoch = 3, epoch
		if got := kerr.Code(roundTrip[*kmsg.FetchResponse](f.dial(), req, 13).Topics[0].Partitions[0].ErrorCode); got != want {
			t.Errorf("at epoch %d: %v, want %v", epoch, got, want)
		}
	}
}
