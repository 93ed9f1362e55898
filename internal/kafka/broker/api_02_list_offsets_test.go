package broker

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// endsOf is the part of a ListOffsets request that asks for the ends of a topic's partitions.
func endsOf(topic string, partitions ...int32) kmsg.ListOffsetsRequestTopic {
	t := kmsg.ListOffsetsRequestTopic{Topic: topic}
	for _, n := range partitions {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = n, partition.Latest
		t.Partitions = append(t.Partitions, p)
	}
	return t
}

func listOffsetsOf(topics ...kmsg.ListOffsetsRequestTopic) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = topics
	return req
}

func TestListOffsetsRefusesOnlyRepeatedPartitions(t *testing.T) {
	f := start(t)
	f.topic("a", 3)
	f.topic("b", 3)
	req := listOffsetsOf(endsOf("a", 2, 0, 1), endsOf("b", 0, -1, 1, 2, 1, -1, 3), endsOf("a", 0), endsOf("c", 0))
	const ok, repeated, unknown = kerr.None, kerr.InvalidRequest, kerr.UnknownTopicOrPartition
	want := [][]kerr.Code{
		{ok, repeated, ok}, {ok, repeated, repeated, ok, repeated, repeated, unknown}, {repeated}, {unknown},
	}
	var got [][]kerr.Code
	for _, topic := range roundTrip[*kmsg.ListOffsetsResponse](f.dial(), req, 7).Topics {
		var codes []kerr.Code
		for _, p := range topic.Partitions {
			codes = append(codes, kerr.Code(p.ErrorCode))
		}
		got = append(got, codes)
	}
	if !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %v, want %v", got, want)
	}
}
