package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// serveOffsetForLeaderEpoch returns where an epoch ends in the leader's log, so that a follower or consumer
// can tell where its own log or position diverges (KIP-101, KIP-320).
func (b *Broker) serveOffsetForLeaderEpoch(r *wire.Request, req *kmsg.OffsetForLeaderEpochRequest) {
	client := b.permissions(r)
	isBroker := client.AllowsForAPI(acl.Cluster, acl.ClusterName)
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	for i := range req.Topics {
		t := &req.Topics[i]
		out := kmsg.NewOffsetForLeaderEpochResponseTopic()
		out.Topic = t.Topic
		denied := kerr.None
		if !isBroker {
			denied = client.AuthorizeForAPI(acl.Topic, t.Topic)
		}
		for j := range t.Partitions {
			query := &t.Partitions[j]
			p := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			p.Partition, p.LeaderEpoch, p.EndOffset = query.Partition, -1, -1
			p.ErrorCode = int16(denied)
			if denied == kerr.None {
				p.ErrorCode = int16(b.epochEndOffset(t.Topic, query, &p))
			}
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	r.Reply(resp)
}

// epochEndOffset answers for one partition, which this broker must lead. The offset may be above the high
// watermark, because followers use this API too.
func (b *Broker) epochEndOffset(
	topic string, query *kmsg.OffsetForLeaderEpochRequestTopicPartition,
	out *kmsg.OffsetForLeaderEpochResponseTopicPartition,
) kerr.Code {
	p, code := b.replicaAtEpoch(b.hostedTopic(topic), query.Partition, query.CurrentLeaderEpoch, true)
	if code != kerr.None {
		return code
	}
	epoch, end, err := p.Log().EndOffsetForEpoch(batch.Epoch(query.LeaderEpoch))
	if err != nil {
		return p.ReportStorageError("offset for leader epoch", err)
	}
	out.LeaderEpoch, out.EndOffset = int32(epoch), int64(end)
	return kerr.None
}
