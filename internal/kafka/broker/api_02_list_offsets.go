package broker

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/replication/peerlog"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// specialTimestampSince gives the first version that supports each special timestamp, indexed by its absolute
// value.
var specialTimestampSince = [...]int16{
	-partition.MaxTimestamp: 7, -partition.EarliestLocal: 8, -partition.LatestTiered: 9,
	-partition.EarliestPendingUpload: 11,
}

func (b *Broker) serveListOffsets(r *wire.Request) {
	q := listOffsetsPool.Get().(*listOffsets)
	if !r.DecodeInPlace(q) {
		return
	}
	req := &q.ListOffsetsRequest
	var repeated map[ident.TopicPartition]bool
	if req.Version >= 1 { // Since then, a partition that is listed twice gets INVALID_REQUEST.
		repeated = q.repeatedPartitions()
	}
	q.prepareResponse()
	table := b.state.Host.Table()
	for i := range req.Topics {
		if i == len(q.hosted) {
			q.findNextTopics(table)
		}
		t, out := &req.Topics[i], &q.response.Topics[i]
		topic := hostedTopic{t.Topic, q.hosted[i]}
		denied := b.state.AuthorizeByName(r, topic.replicas, t.Topic)
		for j := range t.Partitions {
			query, answer := &t.Partitions[j], &out.Partitions[j]
			answer.Partition, answer.Offset, answer.Timestamp, answer.LeaderEpoch = query.Partition, -1, -1, -1
			code := cmp.Or(denied, kerr.InvalidRequest)
			isRepeated := repeated != nil && repeated[ident.TopicPartition{Topic: t.Topic, Partition: query.Partition}]
			if denied == kerr.None && !isRepeated {
				code = b.lookUpOffset(req, topic, query, answer)
			}
			answer.ErrorCode = int16(code)
			if query.UnknownTags.Len() > 0 {
				b.addRecordTimestamps(r, t.Topic, query, answer)
				b.addCompactionProgress(t.Topic, query, answer)
				b.addPurgedEnd(t.Topic, query, answer)
			}
		}
	}
	b.replyListOffsets(r, q)
}

// hostedTopic is a topic that a request names, and its replicas on this broker.
type hostedTopic struct {
	name     string
	replicas *partition.Topic // nil if there are none
}

func (b *Broker) hostedTopic(name string) hostedTopic {
	return hostedTopic{name, b.state.Host.Table().Topic(name)}
}

// replicaAtEpoch returns this broker's replica of a partition, after checking epoch, which is the leader
// epoch that the client knows, or -1 to skip the check. The epoch is checked before the role (KIP-320):
// UNKNOWN_LEADER_EPOCH tells a client that is ahead of this broker to keep its metadata and retry, while
// NOT_LEADER_OR_FOLLOWER would send it back to the previous leader.
func (b *Broker) replicaAtEpoch(topic hostedTopic, n, epoch int32, mustLead bool) (*Partition, kerr.Code) {
	p := topic.replicas.Partition(n)
	if p == nil {
		return nil, b.errorForUnhosted(topic.name, n)
	}
	if p.Offline() {
		return nil, kerr.KafkaStorageError
	}
	role := p.Role()
	code := role.CheckEpoch(epoch)
	if code == kerr.None && mustLead && (!role.Leading || p.Roles.LeadershipEnded()) {
		code = kerr.NotLeaderOrFollower
	}
	return p, code
}

// lookUpOffset answers the query for one partition. It writes the offset to out, and returns the error code.
func (b *Broker) lookUpOffset(
	req *kmsg.ListOffsetsRequest, topic hostedTopic, query *kmsg.ListOffsetsRequestTopicPartition,
	out *kmsg.ListOffsetsResponseTopicPartition,
) kerr.Code {
	ts := query.Timestamp
	if ts < 0 && (ts <= -int64(len(specialTimestampSince)) || req.Version < specialTimestampSince[-ts]) {
		return kerr.UnsupportedVersion
	}
	epoch := query.CurrentLeaderEpoch
	if req.Version < 4 {
		epoch = -1
	}
	p, code := b.replicaAtEpoch(topic, query.Partition, epoch, req.ReplicaID != peerlog.DebugReplica)
	if code != kerr.None {
		return code
	}
	isolation := partition.ReadLogEnd
	if req.ReplicaID == -1 {
		isolation = partition.ConsumerIsolation(req.IsolationLevel == 1 && req.Version >= 2)
	}
	if req.Version == 0 {
		out.OldStyleOffsets, code = b.listSegmentOffsets(p, isolation, query)
		return code
	}
	found, code := p.OffsetForTimestamp(query.Timestamp, isolation)
	if code == kerr.OffsetNotAvailable && req.Version < 5 {
		code = kerr.LeaderNotAvailable
	}
	if code == kerr.None {
		out.Offset, out.Timestamp, out.LeaderEpoch = int64(found.Offset), found.Timestamp, int32(found.Epoch)
	}
	return code
}
