package remotelog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/peerlog"
	"github.com/kalda/kalda/internal/peer"
)

const (
	// consumerID is the replica id of a request that does not come from a follower.
	consumerID = -1
	// fetchBytes is how much of a log is read at a time.
	fetchBytes = 1 << 20
	// callTimeout bounds a request to another broker.
	callTimeout = 10 * time.Second
)

// replicaClient asks one replica of a partition, usually its leader, in one leader epoch.
type replicaClient struct {
	broker      kmsg.Requestor
	partition   tiering.Partition
	leaderEpoch int32
	replicaID   int32
}

func newPool(cfg *Config, epoch func(meta.NodeID) (int64, bool)) *peer.Pool[meta.NodeID] {
	clientID := fmt.Sprintf("broker-%d-remote-log", cfg.Node.NodeID)
	return &peer.Pool[meta.NodeID]{
		Client:    peer.Config{Network: cfg.Network, ClientID: clientID, Idempotent: true},
		ClusterID: cfg.ClusterID, Timeout: callTimeout, Addr: cfg.Addr, Epoch: epoch,
	}
}

// replicaClient asks a leader, or with peerlog.DebugReplica any replica, even on a fenced broker.
func (t *Tier) replicaClient(p tiering.Partition, broker meta.NodeID, epoch, replicaID int32) replicaClient {
	pool := t.leaders
	if replicaID == peerlog.DebugReplica {
		pool = t.anyReplicas
	}
	return replicaClient{pool.Broker(broker), p, epoch, replicaID}
}

func (c replicaClient) listOffset(ctx context.Context, timestamp int64) (batch.Offset, error) {
	part := kmsg.NewListOffsetsRequestTopicPartition()
	part.Partition, part.CurrentLeaderEpoch, part.Timestamp = c.partition.Number, c.leaderEpoch, timestamp
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = c.replicaID
	req.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: c.partition.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{part}},
	}
	resp, err := c.broker.Request(ctx, req)
	if err != nil {
		return 0, err
	}
	for _, topic := range resp.(*kmsg.ListOffsetsResponse).Topics {
		for _, answer := range topic.Partitions {
			return batch.Offset(answer.Offset), kerr.FromWire(answer.ErrorCode)
		}
	}
	return 0, errNoAnswer
}

// hasEpochUpTo reports whether the replica's log has the given epoch, and no later epoch before offset end. A
// follower does not answer OffsetForLeaderEpoch, so it is sent a Fetch, which makes the same check.
func (c replicaClient) hasEpochUpTo(ctx context.Context, epoch batch.Epoch, end batch.Offset) (bool, error) {
	if c.replicaID != peerlog.DebugReplica {
		epochEnd, err := c.epochEnd(ctx, epoch)
		return epochEnd >= end, err
	}
	answer, err := c.fetch(ctx, end, epoch)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return false, nil
	}
	return err == nil && answer.DivergingEpoch.EndOffset < 0, err
}

// fetch requests the batches that start at offset from. lastEpoch is the epoch of the preceding offset, or
// -1.
func (c replicaClient) fetch(
	ctx context.Context, from batch.Offset, lastEpoch batch.Epoch,
) (answer kmsg.FetchResponseTopicPartition, err error) {
	part := kmsg.NewFetchRequestTopicPartition()
	part.Partition, part.CurrentLeaderEpoch = c.partition.Number, c.leaderEpoch
	part.FetchOffset, part.LastFetchedEpoch, part.PartitionMaxBytes = int64(from), int32(lastEpoch), fetchBytes
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.ReplicaState.ID, req.MaxBytes, req.SessionEpoch = c.replicaID, c.replicaID, fetchBytes, -1
	req.Topics = []kmsg.FetchRequestTopic{{
		Topic: c.partition.Topic, TopicID: c.partition.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{part},
	}}
	resp, err := c.broker.Request(ctx, req)
	if err != nil {
		return answer, err
	}
	for _, topic := range resp.(*kmsg.FetchResponse).Topics {
		for _, answer := range topic.Partitions {
			return answer, kerr.FromWire(answer.ErrorCode)
		}
	}
	return answer, errNoAnswer
}

// epochEnd returns the offset up to which the leader's log has an epoch, or -1 if it does not have it.
func (c replicaClient) epochEnd(ctx context.Context, epoch batch.Epoch) (batch.Offset, error) {
	part := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	part.Partition, part.CurrentLeaderEpoch, part.LeaderEpoch = c.partition.Number, c.leaderEpoch, int32(epoch)
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = c.replicaID
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{
		{Topic: c.partition.Topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{part}},
	}
	resp, err := c.broker.Request(ctx, req)
	if err != nil {
		return 0, err
	}
	for _, topic := range resp.(*kmsg.OffsetForLeaderEpochResponse).Topics {
		for _, answer := range topic.Partitions {
			if answer.Partition != c.partition.Number {
				continue
			}
			if batch.Epoch(answer.LeaderEpoch) != epoch {
				answer.EndOffset = -1
			}
			return batch.Offset(answer.EndOffset), kerr.FromWire(answer.ErrorCode)
		}
	}
	return 0, errNoAnswer
}
