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
	ctx context.Context, leader kmsg.Requestor, partitions []OffsetPartition,
) ([]PartitionError, error) {
	resp, err := ListOffsetsRequest(partitions, LatestTimestamp).RequestWith(ctx, leader)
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

// PartitionsWithLeader returns the partitions that have a leader.
func PartitionsWithLeader(md *kmsg.MetadataResponse) []OffsetPartition {
	var parts []OffsetPartition
	for _, t := range md.Topics {
		for _, p := range t.Partitions {
			if p.Leader >= 0 && t.Topic != nil {
				parts = append(parts, OffsetPartition{*t.Topic, p.Partition, p.Leader})
			}
		}
	}
	return parts
}
