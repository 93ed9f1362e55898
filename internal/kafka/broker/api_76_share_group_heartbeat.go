package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/kafka/wire"
)

func (b *Broker) serveShareGroupHeartbeat(r *wire.Request, req *kmsg.ShareGroupHeartbeatRequest) {
	img := b.Image()
	resp := kmsg.NewPtrShareGroupHeartbeatResponse()
	if img.Feature(meta.FeatureShare) < 1 {
		resp.ErrorCode = int16(kerr.UnsupportedVersion)
		r.Reply(resp)
		return
	}
	if code := authorizeSubscription(b.permissions(r), req.GroupID,
		req.SubscribedTopicNames); code != kerr.None {
		resp.ErrorCode = int16(code)
		r.Reply(resp)
		return
	}
	in := &group.ShareHeartbeat{
		Group: req.GroupID, Member: req.MemberID, Epoch: req.MemberEpoch, Rack: req.RackID,
		ClientID: r.ClientID, ClientHost: clientHost(r), Topics: req.SubscribedTopicNames, Image: img,
	}
	submitToGroup(b, in.Group, in, func(out *group.ShareHeartbeatReply) {
		resp.ErrorCode, resp.MemberEpoch = int16(out.Code), out.Epoch
		resp.HeartbeatIntervalMillis = int32(out.Interval.Milliseconds())
		resp.ErrorMessage = nullable.NullIfEmpty(out.Message)
		if out.Code == kerr.None {
			resp.MemberID = &out.Member
		}
		if out.Assignment != nil {
			a := kmsg.NewShareGroupHeartbeatResponseAssignment()
			resp.Assignment = &a
			for id, ns := range partitionsByTopic(out.Assignment) {
				t := kmsg.NewShareGroupHeartbeatResponseAssignmentTopicPartition()
				t.TopicID, t.Partitions = id, ns
				a.TopicPartitions = append(a.TopicPartitions, t)
			}
		}
		r.Reply(resp)
		// The reply does not wait for the state of new partitions to be initialized. A later heartbeat assigns
		// those partitions.
		if len(out.ToInitialize) > 0 {
			b.initializeShareState(in.Group, out.ToInitialize, func([]share.Answer) {})
		}
		b.restoreLostShareState(in.Group, out.ToVerify)
	})
}
