package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
)

func (c *Controller) alterPartition(r *request, q *kmsg.AlterPartitionRequest) {
	p := c.Planner(r.w)
	broker := meta.NodeID(q.BrokerID)
	if f := p.CheckEpoch(broker, q.BrokerEpoch); !f.OK() {
		r.reply(Refuse(q, f.Code, f.Message))
		return
	}
	if tags.Has(&q.UnknownTags, tags.Unreachable) {
		c.onUnreachable(r, q)
		return
	}
	if tags.Has(&q.UnknownTags, tags.RaiseEpochs) {
		c.raiseLeaderEpochs(r, q)
		return
	}
	resp := kmsg.NewPtrAlterPartitionResponse()
	resp.Version = q.Version
	var recs [][]byte
	seen := partitionSet[meta.UUID]{}
	for i := range q.Topics {
		t := kmsg.NewAlterPartitionResponseTopic()
		t.TopidID = q.Topics[i].TopicID // The library misspells this field.
		t.Topic = q.Topics[i].Topic
		if named := p.Image.Topic(t.Topic); q.Version < 2 && named != nil {
			t.TopidID = named.ID
		}
		for j := range q.Topics[i].Partitions {
			in := decodeISRChange(q, t.TopidID, &q.Topics[i].Partitions[j])
			more, res := p.AlterPartition(broker, in)
			if res.Code != kerr.UnknownTopicID && !seen.add(in.Topic, in.Partition) {
				more, res = nil, meta.ISRResult{Code: kerr.InvalidRequest}
			}
			if q.Version < 2 && p.Rules.ZooKeeper && isDeposed(p.Image, in, res.Code) {
				r.reply(Refuse(q, kerr.NotController, ""))
				return
			}
			recs = append(recs, more...)
			if len(in.Successors) == 0 { // Only Kalda's leaders name any, and they know every code.
				res.Code = errorForVersion(q.Version, p.Rules.ZooKeeper, res.Code)
			}
			t.Partitions = append(t.Partitions, alterPartitionResult(in.Partition, &res))
		}
		resp.Topics = append(resp.Topics, t)
	}
	c.commitAndReplyUnlimited(r, recs, resp)
}

func decodeISRChange(
	q *kmsg.AlterPartitionRequest, topic meta.UUID, p *kmsg.AlterPartitionRequestTopicPartition,
) *meta.ISRChange {
	in := &meta.ISRChange{
		Topic: topic, Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
		Recovering: p.LeaderRecoveryState == 1,
	}
	if field, ok := tags.Lookup(&p.UnknownTags, tags.Successors); ok {
		in.Successors = meta.DecodeIDs(field)
	}
	if q.Version < 3 {
		in.ISR, in.Epochs = meta.ConvertIDs[meta.NodeID](p.NewISR), slices.Repeat([]int64{-1}, len(p.NewISR))
		return in
	}
	for _, e := range p.NewEpochISR {
		in.ISR, in.Epochs = append(in.ISR, meta.NodeID(e.BrokerID)), append(in.Epochs, e.BrokerEpoch)
	}
	return in
}

// isDeposed reports whether the leader has a newer state than this controller, and so has heard from its
// successor. Old leaders look for another controller only if the request as a whole is refused.
func isDeposed(img *meta.Image, in *meta.ISRChange, code kerr.Code) bool {
	return code == kerr.NotController &&
		img.TopicByID(in.Topic).Partition(in.Partition).PartitionEpoch != meta.UnreadableState
}

// errorForVersion returns a partition's error as the sender of that request version can handle it.
//
// Kafka 2.8 handles only UNKNOWN_TOPIC_OR_PARTITION, FENCED_LEADER_EPOCH and INVALID_UPDATE_VERSION. After
// any other error its retry throws an exception, and the ISR changes that it has queued for other partitions
// are never sent. Their high watermarks then wait for replicas that may be gone.
func errorForVersion(version int16, zooKeeper bool, code kerr.Code) kerr.Code {
	if version >= 2 {
		return code
	}
	switch {
	case code == kerr.UnknownTopicID:
		return kerr.UnknownTopicOrPartition
	case code == kerr.IneligibleReplica && zooKeeper:
		return kerr.FencedLeaderEpoch // The rejection has raised the leader epoch.
	case code == kerr.IneligibleReplica:
		return kerr.OperationNotAttempted
	case !zooKeeper, code == kerr.None, code == kerr.UnknownTopicOrPartition, code == kerr.FencedLeaderEpoch:
		return code
	}
	return kerr.InvalidUpdateVersion
}

func alterPartitionResult(index int32, res *meta.ISRResult) kmsg.AlterPartitionResponseTopicPartition {
	out := kmsg.NewAlterPartitionResponseTopicPartition()
	out.Partition, out.ErrorCode = index, int16(res.Code)
	if res.Partition == nil {
		return out
	}
	out.LeaderID, out.LeaderEpoch = int32(res.Partition.Leader), res.Partition.LeaderEpoch
	out.PartitionEpoch = res.Partition.PartitionEpoch
	out.ISR = meta.ConvertIDs[int32](res.Partition.ISR)
	if res.Partition.Recovering {
		out.LeaderRecoveryState = 1
	}
	return out
}
