package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/wire"
)

func (b *Broker) serveOffsetDelete(r *wire.Request, req *kmsg.OffsetDeleteRequest) {
	client := b.permissions(r)
	if code := client.AuthorizeForAPI(acl.Group, req.Group); code != kerr.None {
		r.Reply(&kmsg.OffsetDeleteResponse{ErrorCode: int16(code)})
		return
	}
	img := b.Image()
	in := &group.DeleteOffsets{Group: req.Group}
	resp := kmsg.NewPtrOffsetDeleteResponse()
	resp.Topics = make([]kmsg.OffsetDeleteResponseTopic, len(req.Topics))
	var codeFields []*int16
	for i, t := range req.Topics {
		out := &resp.Topics[i]
		out.Topic, out.Partitions = t.Topic, make([]kmsg.OffsetDeleteResponseTopicPartition, len(t.Partitions))
		lookup := serving.LookupAuthorized(client, img, false, t.Topic, noTopicID)
		for j, p := range t.Partitions {
			out := &out.Partitions[j]
			out.Partition = p.Partition
			if code := lookup.CheckPartition(p.Partition); code != kerr.None {
				out.ErrorCode = int16(code)
				continue
			}
			in.Partitions = append(in.Partitions, ident.TopicPartition{Topic: t.Topic, Partition: p.Partition})
			codeFields = append(codeFields, &out.ErrorCode)
		}
	}
	submitToGroup(b, req.Group, in, func(out *group.PartitionCodes) {
		resp.ErrorCode = int16(out.Code)
		setErrorCodes(codeFields, out)
		if out.Code != kerr.None {
			resp.Topics = nil
		}
		r.Reply(resp)
	})
}
