package sharepartition

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/kafka/coordinator/interbroker"
)

// stateBatch holds the requests that fit into one RPC: they are of one kind, for one group, and about
// distinct partitions.
type stateBatch struct {
	group   string
	byTopic map[meta.UUID][]share.Input
	answers map[ident.TopicIDPartition]*share.Answer
}

// stateRPC returns the API that carries in and the method that encodes it.
func stateRPC(in share.Input) (kmsg.Key, func(*stateBatch) kmsg.Request) {
	switch in.(type) {
	case *share.Initialize:
		return kmsg.InitializeShareGroupState, (*stateBatch).encodeInitialize
	case *share.Read:
		return kmsg.ReadShareGroupState, (*stateBatch).encodeRead
	case *share.Write:
		return kmsg.WriteShareGroupState, (*stateBatch).encodeWrite
	case *share.Delete:
		return kmsg.DeleteShareGroupState, (*stateBatch).encodeDelete
	case *share.ReadSummary:
		return kmsg.ReadShareGroupStateSummary, (*stateBatch).encodeSummary
	}
	panic(fmt.Sprintf("sharepartition: no RPC for %T", in))
}

// sendStateRequests sends the first request and those that fit with it. Requests about one share partition
// keep their order.
func sendStateRequests(call interbroker.Call, requests []stateRequest) (deferred []stateRequest) {
	b := &stateBatch{
		group:   requests[0].key.Group,
		byTopic: map[meta.UUID][]share.Input{}, answers: map[ident.TopicIDPartition]*share.Answer{},
	}
	api, encode := stateRPC(requests[0].in)
	seen := map[share.Key]bool{}
	var sent []stateRequest
	for _, r := range requests {
		if kind, _ := stateRPC(r.in); kind != api || r.key.Group != b.group || seen[r.key] {
			deferred = append(deferred, r)
		} else {
			b.byTopic[r.key.TopicID], sent = append(b.byTopic[r.key.TopicID], r.in), append(sent, r)
		}
		seen[r.key] = true
	}
	if resp, err := call(encode(b)); err == nil {
		b.decode(resp)
	}
	for _, r := range sent {
		id := ident.TopicIDPartition{TopicID: r.key.TopicID, Partition: r.key.Partition}
		r.done(cmp.Or(b.answers[id], r.in.Reject(kerr.CoordinatorNotAvailable)))
	}
	return deferred
}

// answer records a partition's outcome and returns its state for the caller to fill in.
func (b *stateBatch) answer(id ident.TopicIDPartition, code int16, message *string) *record.ShareState {
	a := &share.Answer{Code: kerr.Code(code)}
	if code != 0 && message != nil {
		a.Message = *message
	}
	b.answers[id] = a
	return &a.State
}

func (b *stateBatch) encodeInitialize() kmsg.Request {
	req := &kmsg.InitializeShareGroupStateRequest{GroupID: b.group}
	for id, inputs := range b.byTopic {
		t := kmsg.InitializeShareGroupStateRequestTopic{TopicID: id}
		for _, input := range inputs {
			in := input.(*share.Initialize)
			t.Partitions = append(t.Partitions, kmsg.InitializeShareGroupStateRequestTopicPartition{
				Partition: in.Partition, StateEpoch: in.StateEpoch, StartOffset: in.Start,
			})
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

func (b *stateBatch) encodeRead() kmsg.Request {
	req := &kmsg.ReadShareGroupStateRequest{GroupID: b.group}
	for id, inputs := range b.byTopic {
		t := kmsg.ReadShareGroupStateRequestTopic{TopicID: id}
		for _, input := range inputs {
			in := input.(*share.Read)
			p := kmsg.ReadShareGroupStateRequestTopicPartition{Partition: in.Partition, LeaderEpoch: in.LeaderEpoch}
			if in.Log != nil {
				tags.Set(&p.UnknownTags, tags.LeaderLog, in.Log.Values())
			}
			t.Partitions = append(t.Partitions, p)
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

func (b *stateBatch) encodeWrite() kmsg.Request {
	req := &kmsg.WriteShareGroupStateRequest{GroupID: b.group}
	for id, inputs := range b.byTopic {
		t := kmsg.WriteShareGroupStateRequestTopic{TopicID: id}
		for _, input := range inputs {
			in := input.(*share.Write)
			t.Partitions = append(t.Partitions, kmsg.WriteShareGroupStateRequestTopicPartition{
				Partition: in.Partition, StateEpoch: in.StateEpoch, LeaderEpoch: in.LeaderEpoch,
				StartOffset: in.Start, DeliveryCompleteCount: in.DeliveryComplete,
				StateBatches: encodeBatches(in.Batches),
			})
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

func (b *stateBatch) encodeDelete() kmsg.Request {
	req := &kmsg.DeleteShareGroupStateRequest{GroupID: b.group}
	for id, inputs := range b.byTopic {
		t := kmsg.DeleteShareGroupStateRequestTopic{TopicID: id}
		for _, input := range inputs {
			in := input.(*share.Delete)
			t.Partitions = append(t.Partitions, kmsg.DeleteShareGroupStateRequestTopicPartition{
				Partition: in.Partition,
			})
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

func (b *stateBatch) encodeSummary() kmsg.Request {
	req := &kmsg.ReadShareGroupStateSummaryRequest{GroupID: b.group}
	for id, inputs := range b.byTopic {
		t := kmsg.ReadShareGroupStateSummaryRequestTopic{TopicID: id}
		for _, input := range inputs {
			in := input.(*share.ReadSummary)
			t.Partitions = append(t.Partitions, kmsg.ReadShareGroupStateSummaryRequestTopicPartition{
				Partition: in.Partition,
			})
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

func encodeBatches(in []record.ShareBatch) (out []kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch) {
	for _, s := range in {
		out = append(out, kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{
			FirstOffset: s.First, LastOffset: s.Last, DeliveryState: s.State, DeliveryCount: s.DeliveryCount,
		})
	}
	return out
}

// decode records the answers of a response.
func (b *stateBatch) decode(resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.InitializeShareGroupStateResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				b.answer(ident.TopicIDPartition{TopicID: t.TopicID, Partition: p.Partition}, p.ErrorCode, p.ErrorMessage)
			}
		}
	case *kmsg.ReadShareGroupStateResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				id := ident.TopicIDPartition{TopicID: t.TopicID, Partition: p.Partition}
				state := b.answer(id, p.ErrorCode, p.ErrorMessage)
				state.StateEpoch, state.StartOffset = p.StateEpoch, p.StartOffset
				for _, s := range p.StateBatches {
					state.Batches = append(state.Batches, record.ShareBatch{
						First: s.FirstOffset, Last: s.LastOffset, State: s.DeliveryState, DeliveryCount: s.DeliveryCount,
					})
				}
			}
		}
	case *kmsg.WriteShareGroupStateResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				b.answer(ident.TopicIDPartition{TopicID: t.TopicID, Partition: p.Partition}, p.ErrorCode, p.ErrorMessage)
			}
		}
	case *kmsg.DeleteShareGroupStateResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				b.answer(ident.TopicIDPartition{TopicID: t.TopicID, Partition: p.Partition}, p.ErrorCode, p.ErrorMessage)
			}
		}
	case *kmsg.ReadShareGroupStateSummaryResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				id := ident.TopicIDPartition{TopicID: t.TopicID, Partition: p.Partition}
				state := b.answer(id, p.ErrorCode, p.ErrorMessage)
				state.StateEpoch, state.LeaderEpoch = p.StateEpoch, p.LeaderEpoch
				state.StartOffset, state.DeliveryComplete = p.StartOffset, p.DeliveryCompleteCount
			}
		}
	}
}
