package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// serveOffsetForLeaderEpoch tells where the leader's log ends for an epoch, so that the one who asks sees
// where its own log or position diverges (KIP-101, KIP-320).
func (b *Broker) serveOffsetForLeaderEpoch(r *wire.Request) {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	if !r.Decode(req) {
		return
	}
	client := b.client(r)
	isBroker := client.Permits(acl.Cluster, acl.ClusterName)
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	for i := range req.Topics {
		t := &req.Topics[i]
		out := kmsg.NewOffsetForLeaderEpochResponseTopic()
		out.Topic = t.Topic
		denied := kerr.None
		if !isBroker {
			denied = client.Check(acl.Topic, t.Topic)
		}
		for j := range t.Partitions {
			ask := &t.Partitions[j]
			p := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			p.Partition, p.LeaderEpoch, p.EndOffset = ask.Partition, -1, -1
			if p.ErrorCode = int16(denied); denied == kerr.None {
				p.ErrorCode = int16(b.epochEnd(t.Topic, ask, &p))
			}
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	r.Reply(resp)
}

// epochEnd answers for one partition. Only the leader does, and it doesn't hold back what is above the high
// watermark: followers ask, too.
func (b *Broker) epochEnd(
	topic string, ask *kmsg.OffsetForLeaderEpochRequestTopicPartition,
	out *kmsg.OffsetForLeaderEpochResponseTopicPartition,
) kerr.Code {
	p, code := b.replicaAtEpoch(topic, ask.Partition, ask.CurrentLeaderEpoch, true)
	if code != kerr.None {
		return code
	}
	epoch, end, err := p.Log().EndOffsetForEpoch(batch.Epoch(ask.LeaderEpoch))
	if err != nil {
		return p.StorageError("offset for leader epoch", err)
	}
	out.LeaderEpoch, out.EndOffset = int32(epoch), int64(end)
	return kerr.None
}
