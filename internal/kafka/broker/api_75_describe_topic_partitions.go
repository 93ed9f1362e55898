package broker

import (
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// serveDescribeTopicPartitions describes topics in the order of their names. A response holds a limited
// number of partitions, and a cursor from which the next request continues.
func (b *Broker) serveDescribeTopicPartitions(r *wire.Request, req *kmsg.DescribeTopicPartitionsRequest) {
	if !isValidCursor(req) {
		r.Reply(wire.ErrorResponse(req, kerr.InvalidRequest))
		return
	}
	resp := kmsg.NewPtrDescribeTopicPartitionsResponse()
	limit := min(b.cfg.Node.Int(setting.MaxRequestPartitionSizeLimit), int(req.ResponsePartitionLimit))
	// Leaders and replicas are described as in version 13 of Metadata.
	pg := &topicPage{
		img: b.Image(), listener: r.Conn.Listener, version: 13,
		client:         b.permissions(r),
		partitionsLeft: max(limit, 1),
		resp:           resp,
	}
	if req.Cursor != nil {
		pg.cursorTopic, pg.cursorPartition = req.Cursor.Topic, req.Cursor.Partition
	}
	for name, t := range pg.requestedTopics(req.Topics, pg.cursorTopic) {
		if !pg.addTopic(name, t) {
			break
		}
	}
	resp.Topics = append(resp.Topics, pg.deniedTopics...)
	r.Reply(resp)
}

// isValidCursor reports whether the cursor, if any, points to a partition of a requested topic.
func isValidCursor(req *kmsg.DescribeTopicPartitionsRequest) bool {
	c := req.Cursor
	return c == nil || c.Partition >= 0 && (len(req.Topics) == 0 ||
		slices.ContainsFunc(req.Topics,
			func(t kmsg.DescribeTopicPartitionsRequestTopic) bool { return t.Topic == c.Topic }))
}

// topicPage is a DescribeTopicPartitions response that is being filled.
type topicPage struct {
	metadataView
	client          authorizer.Session
	partitionsLeft  int    // partitions that still fit
	cursorTopic     string // with cursorPartition, where the request's cursor points
	cursorPartition int32
	deniedTopics    []kmsg.DescribeTopicPartitionsResponseTopic // appended to the page even if it is full
	resp            *kmsg.DescribeTopicPartitionsResponse
}

// requestedTopics iterates over the requested topics, or over all topics if none is named, in the order of
// their names. It skips the names that sort before from, and the topics that the client may not describe. It
// yields nil for a topic that does not exist.
func (p *topicPage) requestedTopics(
	asked []kmsg.DescribeTopicPartitionsRequestTopic, from string,
) iter.Seq2[string, *meta.Topic] {
	return func(yield func(string, *meta.Topic) bool) {
		if len(asked) == 0 {
			for t := range p.img.TopicsFrom(from) {
				if p.client.AllowsForAPI(acl.Topic, t.Name) && !yield(t.Name, t) {
					return
				}
			}
			return
		}
		names := make([]string, len(asked))
		for i := range asked {
			names[i] = asked[i].Topic
		}
		slices.Sort(names)
		names = slices.DeleteFunc(slices.Compact(names), func(name string) bool {
			return name < from || !p.authorize(name)
		})
		for _, name := range names {
			if !yield(name, p.img.Topic(name)) {
				return
			}
		}
	}
}

// authorize reports whether the client may see a topic that it named, and otherwise records the error.
func (p *topicPage) authorize(name string) bool {
	code := p.client.AuthorizeForAPI(acl.Topic, name)
	if code != kerr.None {
		out := kmsg.NewDescribeTopicPartitionsResponseTopic()
		out.Topic, out.ErrorCode = &name, int16(code)
		p.deniedTopics = append(p.deniedTopics, out)
	}
	return code == kerr.None
}

// addTopic adds as many of a topic's partitions as fit. If the page is full, it sets the next cursor and
// returns false.
func (p *topicPage) addTopic(name string, t *meta.Topic) bool {
	if p.partitionsLeft == 0 {
		p.resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name}
		return false
	}
	out := kmsg.NewDescribeTopicPartitionsResponseTopic()
	out.Topic, out.IsInternal = &name, meta.IsInternalTopic(name)
	out.AuthorizedOperations = p.client.Operations(acl.Topic, name)
	if t == nil {
		out.ErrorCode = int16(kerr.UnknownTopicOrPartition)
		if meta.TopicNameError(name) != "" {
			out.ErrorCode = int16(kerr.InvalidTopicException)
		}
		p.resp.Topics = append(p.resp.Topics, out)
		return true
	}
	out.TopicID = t.ID
	start := int32(0)
	if name == p.cursorTopic {
		start = min(p.cursorPartition, int32(len(t.Partitions)))
	}
	end := min(int(start)+p.partitionsLeft, len(t.Partitions))
	for n := start; n < int32(end); n++ {
		out.Partitions = append(out.Partitions, p.partition(n, t.Partitions[n]))
	}
	p.partitionsLeft -= len(out.Partitions)
	p.resp.Topics = append(p.resp.Topics, out)
	if end < len(t.Partitions) {
		p.resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name, Partition: int32(end)}
		return false
	}
	return true
}

func (p *topicPage) partition(n int32, m *meta.Partition) kmsg.DescribeTopicPartitionsResponseTopicPartition {
	o := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
	o.Partition, o.LeaderEpoch = n, m.LeaderEpoch
	leader, code := p.leader(m)
	o.LeaderID, o.ErrorCode = leader, int16(code)
	o.Replicas, o.ISR = meta.ConvertIDs[int32](m.Replicas), meta.ConvertIDs[int32](m.ISR)
	o.EligibleLeaderReplicas = meta.ConvertIDs[int32](m.ELR)
	o.LastKnownELR = meta.ConvertIDs[int32](m.LastKnownELR)
	o.OfflineReplicas = meta.ConvertIDs[int32](p.appendOfflineReplicas(nil, m))
	return o
}
