package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/wire"
)

func (b *Broker) serveDeleteShareGroupOffsets(r *wire.Request) {
	req := kmsg.NewPtrDeleteShareGroupOffsetsRequest()
	if !r.Decode(req) {
		return
	}
	client := b.client(r)
	img := b.Image()
	resp := kmsg.NewPtrDeleteShareGroupOffsetsResponse()
	if img.Feature(meta.FeatureShare) < 1 {
		resp.ErrorCode, resp.ErrorMessage = int16(kerr.UnsupportedVersion), words(unsupported)
		r.Reply(resp)
		return
	}
	if code := client.Check(acl.Group, req.GroupID); code != kerr.None {
		resp.ErrorCode, resp.ErrorMessage = denial(code)
		r.Reply(resp)
		return
	}
	in := &group.ForgetShare{Group: req.GroupID, Image: img}
	var denied []kmsg.DeleteShareGroupOffsetsResponseTopic
	for _, t := range req.Topics {
		out := kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: t.Topic}
		if out.ErrorCode, out.ErrorMessage = denial(client.Check(acl.Topic, t.Topic)); out.ErrorCode != 0 {
			denied = append(denied, out)
			continue
		}
		in.Topics = append(in.Topics, t.Topic)
	}
	coordinate(b, req.GroupID, in, func(out *group.ShareForgetting) {
		if out.Code != kerr.None {
			resp.ErrorCode, resp.ErrorMessage = int16(out.Code), words(out.Message)
			r.Reply(resp)
			return
		}
		b.eraseShares(req.GroupID, out.Parts, func(failed map[meta.UUID]ShareOutcome) {
			resp.Topics = slices.Concat(denied, forgotten(in.Topics, out.Each, failed))
			done := &group.ShareForgotten{Group: req.GroupID}
			for i := range resp.Topics {
				if resp.Topics[i].ErrorCode == 0 {
					done.Topics = append(done.Topics, resp.Topics[i].TopicID)
				}
			}
			coordinate(b, req.GroupID, done, func(out *group.Status) {
				for i := range resp.Topics {
					if resp.Topics[i].ErrorCode == 0 {
						resp.Topics[i].ErrorCode = int16(out.Code)
					}
				}
				r.Reply(resp)
			})
		})
	})
}

// forgotten is the outcome for each topic of a request.
func forgotten(
	names []string, each []group.ShareTopicStatus, failed map[meta.UUID]ShareOutcome,
) (out []kmsg.DeleteShareGroupOffsetsResponseTopic) {
	for i, o := range each {
		t := kmsg.NewDeleteShareGroupOffsetsResponseTopic()
		t.Topic, t.TopicID, t.ErrorCode, t.ErrorMessage = names[i], o.ID, int16(o.Code), words(o.Message)
		if no, ok := failed[o.ID]; ok && o.Code == kerr.None {
			t.ErrorCode, t.ErrorMessage = int16(no.Code), words(no.Message)
		}
		out = append(out, t)
	}
	return out
}
