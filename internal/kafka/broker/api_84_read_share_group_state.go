package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/kafka/wire"
)

func (b *Broker) serveReadShareGroupState(r *wire.Request, req *kmsg.ReadShareGroupStateRequest) {
	if req.GroupID == "" {
		req.Topics = nil // Apache Kafka sends an empty response.
	}
	resp := kmsg.NewPtrReadShareGroupStateResponse()
	var parts []shareStateRequest
	for _, t := range req.Topics {
		answers := make([]kmsg.ReadShareGroupStateResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			out := &answers[i]
			out.Default()
			out.Partition = p.Partition
			key := share.Key{Group: req.GroupID, TopicID: t.TopicID, Partition: p.Partition}
			leaderLog, _ := tags.Get(&p.UnknownTags, tags.LeaderLog)
			parts = append(parts, shareStateRequest{
				key: key, in: &share.Read{Key: key, LeaderEpoch: p.LeaderEpoch, Log: share.ParseLeaderLog(leaderLog)},
				leaderEpoch: p.LeaderEpoch,
				fillResponse: func(a *share.Answer) {
					out.ErrorCode, out.ErrorMessage = int16(a.Code), nullable.NullIfEmpty(a.Message)
					out.StateEpoch, out.StartOffset = a.State.StateEpoch, a.State.StartOffset
					for _, s := range a.State.Batches {
						x := kmsg.NewReadShareGroupStateResponseTopicPartitionStateBatch()
						x.FirstOffset, x.LastOffset = s.First, s.Last
						x.DeliveryState, x.DeliveryCount = s.State, s.DeliveryCount
						out.StateBatches = append(out.StateBatches, x)
					}
				},
			})
		}
		topic := kmsg.NewReadShareGroupStateResponseTopic()
		topic.TopicID, topic.Partitions = t.TopicID, answers
		resp.Topics = append(resp.Topics, topic)
	}
	b.serveShareStateRequests(r, resp, "read share group state", parts)
}
