package sharefetch

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/broker/sharepartition"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// Acknowledge answers a ShareAcknowledge request once its acknowledgements are stored.
func Acknowledge(b *serving.State, r *wire.Request, req *kmsg.ShareAcknowledgeRequest) {
	client := b.Authorizer.SessionFor(r)
	resp := kmsg.NewPtrShareAcknowledgeResponse()
	m, code := authorizeShareMember(b, client, req.GroupID, req.MemberID)
	var s *sharepartition.Session
	switch {
	case code != kerr.None:
	case req.ShareSessionEpoch == sharepartition.InitialEpoch:
		code = kerr.InvalidShareSessionEpoch
	default:
		s, code = b.SharePartitions.ContinueSession(m, req.ShareSessionEpoch)
	}
	if code != kerr.None {
		resp.ErrorCode = int16(code)
		r.Reply(resp)
		return
	}
	groupConfig := b.SharePartitions.GroupConfig(m.Group)
	resp.AcquisitionLockTimeoutMillis = int32(groupConfig.LockDuration.Milliseconds())
	n := 1 // This extra count prevents a reply before all acknowledgements are submitted.
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	oneDone := serving.Countdown(n, func() {
		countAcknowledgedTopics(b.Metrics, resp)
		addLeaderHints(b, r, resp)
		r.Reply(resp)
		if req.ShareSessionEpoch == sharepartition.FinalEpoch {
			b.SharePartitions.EndSession(s)
		}
	})
	for i := range req.Topics {
		t := &req.Topics[i]
		denied := b.AuthorizeTopicID(client, t.TopicID)
		answers := make([]kmsg.ShareAcknowledgeResponseTopicPartition, 0, len(t.Partitions))
		for j := range t.Partitions {
			acks := toShareAcks(t.Partitions[j].AcknowledgementBatches)
			if len(acks) == 0 {
				oneDone()
				continue
			}
			answers = append(answers, kmsg.NewShareAcknowledgeResponseTopicPartition())
			p := &answers[len(answers)-1]
			p.Partition = t.Partitions[j].Partition
			p.ErrorCode = int16(denied)
			if denied != kerr.None {
				oneDone()
				continue
			}
			id := ident.TopicIDPartition{TopicID: t.TopicID, Partition: p.Partition}
			b.SharePartitions.Acknowledge(m, id, acks, req.IsRenewAck, func(o sharepartition.Result) {
				p.ErrorCode, p.ErrorMessage = int16(o.Code), nullable.NullIfEmpty(o.Message)
				oneDone()
			})
		}
		if len(answers) > 0 {
			out := kmsg.NewShareAcknowledgeResponseTopic()
			out.TopicID, out.Partitions = t.TopicID, answers
			resp.Topics = append(resp.Topics, out)
		}
	}
	oneDone()
}

// countAcknowledgedTopics counts the topics of a ShareAcknowledge, and those that had a failure.
func countAcknowledgedTopics(m *serving.Metrics, resp *kmsg.ShareAcknowledgeResponse) {
	m.ShareAckTopics.Add(int64(len(resp.Topics)))
	for i := range resp.Topics {
		failed := func(p kmsg.ShareAcknowledgeResponseTopicPartition) bool { return p.ErrorCode != 0 }
		if slices.ContainsFunc(resp.Topics[i].Partitions, failed) {
			m.FailedShareAck.Inc()
		}
	}
}

// addLeaderHints adds the current leaders of the partitions that this broker no longer leads.
func addLeaderHints(b *serving.State, r *wire.Request, resp *kmsg.ShareAcknowledgeResponse) {
	var leaders []int32
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			if p := &t.Partitions[j]; p.ErrorCode == int16(kerr.NotLeaderOrFollower) {
				leader, epoch := b.LeaderOf("", t.TopicID, p.Partition)
				p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = leader, epoch
				leaders = append(leaders, leader)
			}
		}
	}
	if leaders == nil {
		return
	}
	for _, k := range b.AdvertisedBrokers(b.Image(), r.Conn, false) {
		if slices.Contains(leaders, int32(k.ID)) {
			e := kmsg.NewShareAcknowledgeResponseNodeEndpoint()
			e.NodeID, e.Host, e.Port, e.Rack = int32(k.ID), k.Host, k.Port, k.Rack
			resp.NodeEndpoints = append(resp.NodeEndpoints, e)
		}
	}
}

func toShareAcks(batches []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch) []share.Ack {
	acks := make([]share.Ack, len(batches))
	for i := range batches {
		b := &batches[i]
		acks[i].Range = share.Range{First: b.FirstOffset, Last: b.LastOffset}
		acks[i].Types = make([]share.AckType, len(b.AcknowledgeTypes))
		for j, t := range b.AcknowledgeTypes {
			acks[i].Types[j] = share.AckType(t)
		}
	}
	return acks
}
