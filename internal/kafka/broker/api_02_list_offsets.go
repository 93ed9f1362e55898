package broker

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/peerlog"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// specialTimestampSince gives the first version that supports each special timestamp, indexed by its absolute
// value.
var specialTimestampSince = [...]int16{
	-partition.MaxTimestamp: 7, -partition.EarliestLocal: 8, -partition.LatestTiered: 9,
	-partition.EarliestPendingUpload: 11,
}

func (b *Broker) serveListOffsets(r *wire.Request, req *kmsg.ListOffsetsRequest) {
	client := b.permissions(r)
	resp := kmsg.NewPtrListOffsetsResponse()
	// Since version 1, a partition that is listed twice gets INVALID_REQUEST.
	seen := map[string]map[int32]int{}
	for i := range req.Topics {
		t := &req.Topics[i]
		if seen[t.Topic] == nil {
			seen[t.Topic] = map[int32]int{}
		}
		for j := range t.Partitions {
			seen[t.Topic][t.Partitions[j].Partition]++
		}
	}
	for i := range req.Topics {
		t := &req.Topics[i]
		out := kmsg.NewListOffsetsResponseTopic()
		out.Topic = t.Topic
		denied := client.AuthorizeForAPI(acl.Topic, t.Topic)
		for j := range t.Partitions {
			query := &t.Partitions[j]
			p := kmsg.NewListOffsetsResponseTopicPartition()
			p.Partition, p.Offset, p.Timestamp = query.Partition, -1, -1
			code := cmp.Or(denied, kerr.InvalidRequest)
			if denied == kerr.None && (seen[t.Topic][query.Partition] == 1 || req.Version == 0) {
				code = b.lookUpOffset(req, t.Topic, query, &p)
			}
			p.ErrorCode = int16(code)
			b.addRecordTimestamps(r, t.Topic, query, &p)
			b.addCompactionProgress(t.Topic, query, &p)
			b.addPurgedEnd(t.Topic, query, &p)
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	b.replyListOffsets(r, req, resp)
}

// replicaAtEpoch returns this broker's replica of a partition, after checking epoch, which is the leader
// epoch that the client knows, or -1 to skip the check. The epoch is checked before the role (KIP-320):
// UNKNOWN_LEADER_EPOCH tells a client that is ahead of this broker to keep its metadata and retry, while
// NOT_LEADER_OR_FOLLOWER would send it back to the previous leader.
func (b *Broker) replicaAtEpoch(topic string, n, epoch int32, mustLead bool) (*Partition, kerr.Code) {
	p := b.Partition(topic, n)
	if p == nil {
		return nil, b.errorForUnhosted(topic, n)
	}
	if p.Offline() {
		return nil, kerr.KafkaStorageError
	}
	role := p.Role()
	code := role.CheckEpoch(epoch)
	if code == kerr.None && mustLead && (!role.Leading || p.LeadershipEnded()) {
		code = kerr.NotLeaderOrFollower
	}
	return p, code
}

// lookUpOffset answers the query for one partition. It writes the offset to out, and returns the error code.
func (b *Broker) lookUpOffset(
	req *kmsg.ListOffsetsRequest, topic string, query *kmsg.ListOffsetsRequestTopicPartition,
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
