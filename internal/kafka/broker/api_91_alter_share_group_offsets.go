package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/wire"
)

func isShareOffsetFromCopier(t kmsg.AlterShareGroupOffsetsRequestTopic) bool {
	return tags.GetExpectedMirror(&t.UnknownTags).State != tags.NoMirror
}

// serveAlterShareGroupOffsets works in three steps. The group coordinator records that the partitions are
// being initialized, the share coordinators initialize them with the new offsets, and the group coordinator
// records the results.
func (b *Broker) serveAlterShareGroupOffsets(r *wire.Request, req *kmsg.AlterShareGroupOffsetsRequest) {
	if slices.ContainsFunc(req.Topics, isShareOffsetFromCopier) { // See serveOffsetCommit.
		b.mirrorFence.Lock()
		defer b.mirrorFence.Unlock()
	}
	client := b.permissions(r)
	img := b.Image()
	resp := kmsg.NewPtrAlterShareGroupOffsetsResponse()
	if img.Feature(meta.FeatureShare) < 1 {
		resp.ErrorCode, resp.ErrorMessage = int16(kerr.UnsupportedVersion), new(unsupportedVersionMessage)
		r.Reply(resp)
		return
	}
	if code := client.AuthorizeForAPI(acl.Group, req.GroupID); code != kerr.None {
		resp.ErrorCode, resp.ErrorMessage = denialFields(code)
		r.Reply(resp)
		return
	}
	in := &group.AlterShareOffsets{Group: req.GroupID, Image: img}
	resp.Topics = make([]kmsg.AlterShareGroupOffsetsResponseTopic, len(req.Topics))
	var results []*kmsg.AlterShareGroupOffsetsResponseTopicPartition
	for i := range req.Topics {
		t, out := &req.Topics[i], &resp.Topics[i]
		out.Default()
		lookup := serving.LookupAuthorized(client, img, false, t.Topic, noTopicID)
		out.Topic = t.Topic
		if lookup.Topic != nil {
			out.TopicID = lookup.Topic.ID
		}
		expected := tags.GetExpectedMirror(&t.UnknownTags)
		fenced := expected.State != tags.NoMirror && expected != img.Mirror(t.Topic)
		out.Partitions = make([]kmsg.AlterShareGroupOffsetsResponseTopicPartition, len(t.Partitions))
		for j, p := range t.Partitions {
			out.Partitions[j].Partition = p.Partition
			if lookup.Code == kerr.TopicAuthorizationFailed {
				out.Partitions[j].ErrorCode, out.Partitions[j].ErrorMessage = denialFields(lookup.Code)
				continue
			}
			if fenced {
				out.Partitions[j].ErrorCode = int16(kerr.PolicyViolation)
				continue
			}
			results = append(results, &out.Partitions[j])
			in.Offsets = append(in.Offsets, group.ShareStartOffset{
				Topic: t.Topic, Partition: p.Partition, StartOffset: p.StartOffset,
			})
		}
	}
	submitToGroup(b, req.GroupID, in, func(out *group.AlterShareOffsetsReply) {
		if out.Code != kerr.None {
			resp.ErrorCode, resp.ErrorMessage, resp.Topics = int16(out.Code), nullable.NullIfEmpty(out.Message), nil
			r.Reply(resp)
			return
		}
		var initializing []*kmsg.AlterShareGroupOffsetsResponseTopicPartition // in the order of out.ToInitialize
		for i, code := range out.PerPartition {
			results[i].ErrorCode = int16(code)
			if code == kerr.None {
				initializing = append(initializing, results[i])
			} else {
				results[i].ErrorMessage = nullable.NullIfEmpty(unknownPartitionMessage)
			}
		}
		b.initializeShareState(req.GroupID, out.ToInitialize, func(outs []share.Answer) {
			for i := range outs {
				initializing[i].ErrorCode, initializing[i].ErrorMessage = int16(outs[i].Code),
					nullable.NullIfEmpty(outs[i].Message)
			}
			r.Reply(resp)
		})
	})
}
