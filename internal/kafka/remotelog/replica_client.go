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
	"github.com/kalda/kalda/internal/kafka/replication/peerlog"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/peer/request"
)

// callTimeout bounds a request to another broker.
const callTimeout = 10 * time.Second

// replicaClient asks one replica of a partition, usually its leader, in one leader epoch.
type replicaClient struct{ request.Replica }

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
	return replicaClient{request.Replica{
		Broker: pool.Broker(broker), Topic: p.Topic, TopicID: p.TopicID, Partition: p.Number,
		LeaderEpoch: epoch, AskAs: replicaID,
	}}
}

// hasEpochUpTo reports whether the replica's log has the given epoch, and no later epoch before offset end. A
// follower does not answer OffsetForLeaderEpoch, so it is sent a Fetch, which makes the same check.
func (c replicaClient) hasEpochUpTo(ctx context.Context, epoch batch.Epoch, end batch.Offset) (bool, error) {
	if c.AskAs != peerlog.DebugReplica {
		epochEnd, err := c.epochEnd(ctx, epoch)
		return epochEnd >= end, err
	}
	answer, err := c.Fetch(ctx, end, epoch)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return false, nil
	}
	return err == nil && answer.DivergingEpoch.EndOffset < 0, err
}

// epochEnd returns the offset up to which the leader's log has an epoch, or -1 if it does not have it.
func (c replicaClient) epochEnd(ctx context.Context, epoch batch.Epoch) (batch.Offset, error) {
	part := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	part.Partition, part.CurrentLeaderEpoch, part.LeaderEpoch = c.Partition, c.LeaderEpoch, int32(epoch)
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = c.AskAs
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{
		{Topic: c.Topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{part}},
	}
	resp, err := c.Broker.Request(ctx, req)
	if err != nil {
		return 0, err
	}
	for _, topic := range resp.(*kmsg.OffsetForLeaderEpochResponse).Topics {
		for _, answer := range topic.Partitions {
			if answer.Partition != c.Partition {
				continue
			}
			if batch.Epoch(answer.LeaderEpoch) != epoch {
				answer.EndOffset = -1
			}
			return batch.Offset(answer.EndOffset), kerr.FromWire(answer.ErrorCode)
		}
	}
	return 0, request.ErrNoPartition
}
