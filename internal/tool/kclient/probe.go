package kclient

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// LeaderChangeTime is how long to wait before a probe is repeated. Leaders refuse briefly in any election.
const LeaderChangeTime = time.Second

// PartitionError is a broker's error for one partition.
type PartitionError struct {
	Topic     string
	Partition int32
	Err       *kerr.Error
}

// ProbeLeader asks a broker for the end offsets of partitions, and returns those for which it has an error.
// Metadata alone does not show that a leader serves: it also names one that still waits for its replicas.
func ProbeLeader(
	ctx context.Context, leader kmsg.Requestor, partitions map[string][]int32,
) ([]PartitionError, error) {
	const latest = -1
	req := kmsg.NewPtrListOffsetsRequest()
	for topic, numbers := range partitions {
		t := kmsg.ListOffsetsRequestTopic{Topic: topic}
		for _, number := range numbers {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = number, latest
			t.Partitions = append(t.Partitions, p)
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return nil, err
	}
	var failed []PartitionError
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				failed = append(failed, PartitionError{t.Topic, p.Partition, kerr.TypedErrorForCode(p.ErrorCode)})
			}
		}
	}
	return failed, nil
}

// PartitionsByLeader returns the partitions that each broker leads, by topic.
func PartitionsByLeader(md *kmsg.MetadataResponse) map[int32]map[string][]int32 {
	led := map[int32]map[string][]int32{}
	for _, t := range md.Topics {
		for _, p := range t.Partitions {
			if p.Leader < 0 || t.Topic == nil {
				continue
			}
			if led[p.Leader] == nil {
				led[p.Leader] = map[string][]int32{}
			}
			led[p.Leader][*t.Topic] = append(led[p.Leader][*t.Topic], p.Partition)
		}
	}
	return led
}
