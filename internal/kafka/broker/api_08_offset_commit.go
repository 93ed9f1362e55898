package broker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/wire"
)

func (b *Broker) serveOffsetCommit(r *wire.Request) {
	req := kmsg.NewPtrOffsetCommitRequest()
	if !r.Decode(req) {
		return
	}
	in, resp, at := b.planCommit(b.client(r), req)
	if req.Version == 0 {
		b.commitToZnodes(in, at)
	}
	if req.Version == 0 || len(in.Offsets) == 0 {
		r.Reply(resp)
		return
	}
	coordinate(b, in.Group, in, func(out *group.Codes) {
		tellCodes(at, out)
		r.Reply(resp)
	})
}

// planCommit is the request without the partitions that don't exist, the reply, and where in it each offset's
// code goes.
func (b *Broker) planCommit(client authorizer.Session, req *kmsg.OffsetCommitRequest) (
	*group.Commit, *kmsg.OffsetCommitResponse, []*int16,
) {
	img := b.Image()
	in := &group.Commit{
		Group:      req.Group,
		Member:     req.MemberID,
		Instance:   req.InstanceID,
		Generation: req.Generation,
		Epochs:     req.Version >= 9,
		Retention:  -1,
	}
	if req.RetentionTimeMillis >= 0 && req.Version <= 4 {
		in.Retention = schema.Duration(req.RetentionTimeMillis, time.Millisecond)
	}
	resp := kmsg.NewPtrOffsetCommitResponse()
	resp.Topics = make([]kmsg.OffsetCommitResponseTopic, len(req.Topics))
	var at []*int16
	denied := client.Check(acl.Group, req.Group)
	for i := range req.Topics {
		t, out := &req.Topics[i], &resp.Topics[i]
		out.Topic, out.TopicID = t.Topic, t.TopicID
		out.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
		w := wanted{code: denied}
		if denied == kerr.None {
			w = findFor(client, img, req.Version >= 10, t.Topic, t.TopicID)
		}
		for j := range t.Partitions {
			p, out := &t.Partitions[j], &out.Partitions[j]
			out.Partition = p.Partition
			if code := w.has(p.Partition); code != kerr.None {
				out.ErrorCode = int16(code)
				continue
			}
			o := b.offsetToCommit(w, p.Partition, p.Offset, p.LeaderEpoch, p.Metadata)
			if req.Version == 1 {
				o.CommitTime = p.Timestamp
			}
			in.Offsets, at = append(in.Offsets, o), append(at, &out.ErrorCode)
		}
	}
	return in, resp, at
}

// offsetToCommit is what a request commits for a partition of the topic that was found. In ZooKeeper mode it
// belongs to the topic's name, because a tool older than Kafka 2.8 can cause a topic to get a new id.
func (b *Broker) offsetToCommit(
	w wanted, partition int32, offset int64, epoch int32, metadata *string,
) group.CommitOffset {
	o := group.CommitOffset{
		TopicPartition: group.TopicPartition{Topic: w.topic.Name, Partition: partition},
		Offset:         offset, LeaderEpoch: epoch,
	}
	if b.cfg.ControlPlane == nil {
		o.TopicID = group.UUID(w.topic.ID)
	}
	if metadata != nil {
		o.Metadata = *metadata
	}
	return o
}

// tellCodes writes the group's answer to the places in the reply that planCommit named.
func tellCodes(at []*int16, out *group.Codes) {
	for i, code := range at {
		*code = int16(out.Code)
		if out.Code == kerr.None {
			*code = int16(out.Each[i])
		}
	}
}
