package kclient

import (
	"context"
	"sort"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// OffsetPartition is a partition to ask for, with its leader.
type OffsetPartition struct {
	Topic     string
	Partition int32
	leader    int32
}

// PartitionFilter reports whether a partition is wanted.
type PartitionFilter func(topic string, partition int32) (bool, error)

// MatchingPartitions lists the wanted partitions in the order in which kafka-get-offsets prints them.
func MatchingPartitions(ctx context.Context, client *kgo.Client, wanted PartitionFilter, noInternal bool,
) ([]OffsetPartition, error) {
	req := kmsg.NewPtrMetadataRequest()
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	var parts []OffsetPartition
	for _, t := range resp.Topics {
		if t.Topic == nil || noInternal && (t.IsInternal || IsInternal(*t.Topic)) {
			continue
		}
		for _, p := range t.Partitions {
			if ok, err := wanted(*t.Topic, p.Partition); err != nil {
				return nil, err
			} else if ok {
				parts = append(parts, OffsetPartition{*t.Topic, p.Partition, p.Leader})
			}
		}
	}
	sort.Slice(parts, func(i, j int) bool {
		if parts[i].Topic != parts[j].Topic {
			return parts[i].Topic < parts[j].Topic
		}
		// As text, 10 before 2: Apache's tool does so.
		return strconv.Itoa(int(parts[i].Partition)) < strconv.Itoa(int(parts[j].Partition))
	})
	return parts, nil
}

// ByLeader groups partitions by their leader's id.
func ByLeader(parts []OffsetPartition) map[int32][]OffsetPartition {
	m := make(map[int32][]OffsetPartition)
	for _, p := range parts {
		m[p.leader] = append(m[p.leader], p)
	}
	return m
}

// ListOffsetsRequest asks for the offsets at a timestamp. A topic's partitions must be adjacent.
func ListOffsetsRequest(parts []OffsetPartition, at int64) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	for _, p := range parts {
		n := len(req.Topics)
		if n == 0 || req.Topics[n-1].Topic != p.Topic {
			t := kmsg.NewListOffsetsRequestTopic()
			t.Topic = p.Topic
			req.Topics = append(req.Topics, t)
			n++
		}
		part := kmsg.NewListOffsetsRequestTopicPartition()
		part.Partition, part.Timestamp, part.CurrentLeaderEpoch = p.Partition, at, -1
		req.Topics[n-1].Partitions = append(req.Topics[n-1].Partitions, part)
	}
	return req
}
