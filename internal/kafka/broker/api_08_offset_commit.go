package broker

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/wire"
)

func (b *Broker) serveOffsetCommit(r *wire.Request, req *kmsg.OffsetCommitRequest) {
	// A copier's commit is checked and queued under one image. So once this broker shows a topic as sealed, no
	// commit from before the seal can follow the promotion's.
	if slices.ContainsFunc(req.Topics, isFromCopier) {
		b.mirrorFence.Lock()
		defer b.mirrorFence.Unlock()
	}
	in, resp, codeFields := b.prepareOffsetCommit(b.permissions(r), req)
	if req.Version == 0 {
		b.commitToZnodes(in, codeFields)
	}
	if req.Version == 0 || len(in.Offsets) == 0 {
		r.Reply(resp)
		return
	}
	submitToGroup(b, in.Group, in, func(out *group.PartitionCodes) {
		setErrorCodes(codeFields, out)
		r.Reply(resp)
	})
}

func isFromCopier(t kmsg.OffsetCommitRequestTopic) bool {
	return t.UnknownTags.Len() > 0 && tags.GetExpectedMirror(new(t.UnknownTags)).State != tags.NoMirror
}

// prepareOffsetCommit returns the coordinator's input, the response, and a pointer into the response for the
// error code of each offset in the input. Unknown and unauthorized partitions get their error here, and are
// left out of the input.
func (b *Broker) prepareOffsetCommit(client authorizer.Session, req *kmsg.OffsetCommitRequest) (
	*group.Commit, *kmsg.OffsetCommitResponse, []*int16,
) {
	img := b.Image()
	in := &group.Commit{
		Group:                req.Group,
		Member:               req.MemberID,
		Instance:             req.InstanceID,
		Generation:           req.Generation,
		SupportsMemberEpochs: req.Version >= 9,
		Retention:            -1,
	}
	if req.RetentionTimeMillis >= 0 && req.Version <= 4 {
		in.Retention = schema.Duration(req.RetentionTimeMillis, time.Millisecond)
	}
	resp := kmsg.NewPtrOffsetCommitResponse()
	resp.Topics = make([]kmsg.OffsetCommitResponseTopic, len(req.Topics))
	total := 0
	for i := range req.Topics {
		total += len(req.Topics[i].Partitions)
	}
	in.Offsets = make([]group.CommitOffset, 0, total)
	codeFields := make([]*int16, 0, total)
	denied := client.AuthorizeForAPI(acl.Group, req.Group)
	for i := range req.Topics {
		t, out := &req.Topics[i], &resp.Topics[i]
		out.Topic, out.TopicID = t.Topic, t.TopicID
		out.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
		lookup := serving.TopicLookup{Code: denied}
		if denied == kerr.None {
			lookup = serving.LookupAuthorized(client, img, req.Version >= 10, t.Topic, t.TopicID)
		}
		fenced := lookup.Topic != nil && isFromCopier(*t) &&
			tags.GetExpectedMirror(&t.UnknownTags) != img.Mirror(lookup.Topic.Name)
		if fenced {
			lookup = serving.TopicLookup{Code: kerr.PolicyViolation}
		}
		for j := range t.Partitions {
			p, out := &t.Partitions[j], &out.Partitions[j]
			out.Partition = p.Partition
			if code := lookup.CheckPartition(p.Partition); code != kerr.None {
				out.ErrorCode = int16(code)
				continue
			}
			o := b.offsetToCommit(lookup, p.Partition, p.Offset, p.LeaderEpoch, p.Metadata)
			if req.Version == 1 {
				o.CommitTime = p.Timestamp
			}
			in.Offsets, codeFields = append(in.Offsets, o), append(codeFields, &out.ErrorCode)
		}
	}
	return in, resp, codeFields
}

// offsetToCommit builds the offset to commit for a partition of lookup.Topic. In ZooKeeper mode the offset is
// stored without the topic's id, because a tool older than Kafka 2.8 can cause an existing topic to get a new
// id.
func (b *Broker) offsetToCommit(
	lookup serving.TopicLookup, partition int32, offset int64, epoch int32, metadata *string,
) group.CommitOffset {
	o := group.CommitOffset{
		Topic: lookup.Topic.Name, Partition: partition,
		Offset: offset, LeaderEpoch: epoch,
	}
	if b.cfg.ZooKeeper == nil {
		o.TopicID = group.UUID(lookup.Topic.ID)
	}
	o.Metadata = nullable.ValueOr(metadata, "")
	return o
}

// setErrorCodes writes the coordinator's results to the error fields that prepareOffsetCommit returned. An
// error of the whole request is written to every field.
func setErrorCodes(codeFields []*int16, out *group.PartitionCodes) {
	for i, code := range codeFields {
		*code = int16(out.Code)
		if out.Code == kerr.None {
			*code = int16(out.PerPartition[i])
		}
	}
}
