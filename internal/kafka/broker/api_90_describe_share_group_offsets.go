package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/wire"
)

func (b *Broker) serveDescribeShareGroupOffsets(r *wire.Request, req *kmsg.DescribeShareGroupOffsetsRequest) {
	client := b.permissions(r)
	img := b.Image()
	resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	resp.Groups = make([]kmsg.DescribeShareGroupOffsetsResponseGroup, len(req.Groups))
	oneDone := serving.Countdown(len(req.Groups), func() { r.Reply(resp) })
	for i := range req.Groups {
		query, g := &req.Groups[i], &resp.Groups[i]
		g.Default()
		g.GroupID = query.GroupID
		switch {
		case img.Feature(meta.FeatureShare) < 1:
			g.ErrorCode = int16(kerr.UnsupportedVersion)
			oneDone()
		case client.AuthorizeForAPI(acl.Group, query.GroupID) != kerr.None:
			g.ErrorCode = int16(kerr.GroupAuthorizationFailed)
			oneDone()
		case query.Topics != nil:
			b.describeNamedShareOffsets(client, img, query, g, oneDone)
		default:
			submitToGroup(b, query.GroupID, &group.ListSharePartitions{Group: query.GroupID},
				func(out *group.ListSharePartitionsReply) {
					g.ErrorCode = int16(out.Code)
					for id, ns := range partitionsByTopic(out.Partitions) {
						if t := img.TopicByID(id); t != nil && client.AllowsForAPI(acl.Topic, t.Name) {
							addShareOffsetsTopic(g, t.Name, id, ns)
						}
					}
					b.fillShareOffsets(g, oneDone)
				})
		}
	}
}

// describeNamedShareOffsets describes the topics that the request names. A topic that does not exist gets no
// error, and an offset of -1.
func (b *Broker) describeNamedShareOffsets(
	client authorizer.Session, img *meta.Image, query *kmsg.DescribeShareGroupOffsetsRequestGroup,
	g *kmsg.DescribeShareGroupOffsetsResponseGroup, done func(),
) {
	for i := range query.Topics {
		id := noTopicID
		lookup := serving.LookupAuthorized(client, img, false, query.Topics[i].Topic, noTopicID)
		if lookup.Topic != nil {
			id = lookup.Topic.ID
		}
		addShareOffsetsTopic(g, query.Topics[i].Topic, id, query.Topics[i].Partitions)
		if lookup.Code == kerr.TopicAuthorizationFailed {
			for j := range g.Topics[i].Partitions {
				p := &g.Topics[i].Partitions[j]
				p.ErrorCode, p.ErrorMessage = denialFields(lookup.Code)
			}
		}
	}
	b.fillShareOffsets(g, done)
}

// addShareOffsetsTopic adds a topic and the partitions with the numbers ns to g, each with an offset and a
// lag of -1.
func addShareOffsetsTopic(
	g *kmsg.DescribeShareGroupOffsetsResponseGroup, name string, id meta.UUID, ns []int32,
) {
	t := kmsg.NewDescribeShareGroupOffsetsResponseGroupTopic()
	t.Topic, t.TopicID = name, id
	for _, n := range ns {
		p := kmsg.NewDescribeShareGroupOffsetsResponseGroupTopicPartition()
		p.Partition, p.StartOffset, p.Lag = n, -1, -1
		t.Partitions = append(t.Partitions, p)
	}
	g.Topics = append(g.Topics, t)
}

// fillShareOffsets fills in the group's start offset and lag for the partitions of g.
// As in Apache Kafka, a partition whose state cannot be read gets no error, and keeps -1 for both.
func (b *Broker) fillShareOffsets(g *kmsg.DescribeShareGroupOffsetsResponseGroup, done func()) {
	var results []*kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
	var known []ident.TopicIDPartition
	for _, t := range g.Topics {
		for j, p := range t.Partitions {
			if t.TopicID != noTopicID {
				results = append(results, &t.Partitions[j])
				known = append(known, ident.TopicIDPartition{TopicID: t.TopicID, Partition: p.Partition})
			}
		}
	}
	request := func(_ int, key share.Key) share.Input { return &share.ReadSummary{Key: key} }
	b.sharePersister.SubmitAll(g.GroupID, known, request, func(outs []share.Answer) {
		for i := range outs {
			out, p := &outs[i], results[i]
			if out.Code == kerr.None {
				p.StartOffset, p.LeaderEpoch = out.State.StartOffset, out.State.LeaderEpoch
			}
		}
		b.state.SharePartitions.HighWatermarks(known, func(ends map[ident.TopicIDPartition]int64) {
			for i, out := range outs {
				start, completedCount := out.State.StartOffset, out.State.DeliveryComplete
				if end, ok := ends[known[i]]; ok && out.Code == kerr.None && start != -1 && completedCount >= 0 {
					results[i].Lag = end - start - int64(completedCount)
				}
			}
			done()
		})
	})
}
