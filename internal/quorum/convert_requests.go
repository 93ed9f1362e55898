package quorum

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/format/kerr"
)

// requestDecoder converts a request from the wire to the core's type, and rejects one that is meant for
// another cluster or partition. A decoder handles one request, and err holds the reason for a rejection.
type requestDecoder struct {
	clusterID string
	err       kerr.Code
}

func (d *requestDecoder) checkClusterID(id *string) {
	if id != nil && *id != d.clusterID && d.err == kerr.None {
		d.err = kerr.InconsistentClusterID
	}
}

// checkPartition checks that the request names only partition 0 of the metadata topic.
func (d *requestDecoder) checkPartition(topics, partitions int, name string, partition int32) {
	namesOnlyMetadata := topics == 1 && partitions == 1 && name == topicName && partition == 0
	if !namesOnlyMetadata && d.err == kerr.None {
		d.err = kerr.InvalidRequest
	}
}

// decode converts req, or sets d.err. The result shares no mutable memory with req.
func (d *requestDecoder) decode(req kmsg.Request) kraft.Request {
	switch r := req.(type) {
	case *kmsg.VoteRequest:
		return d.vote(r)
	case *kmsg.BeginQuorumEpochRequest:
		return d.beginQuorumEpoch(r)
	case *kmsg.EndQuorumEpochRequest:
		return d.endQuorumEpoch(r)
	case *kmsg.FetchRequest:
		return d.fetch(r)
	case *kmsg.FetchSnapshotRequest:
		return d.fetchSnapshot(r)
	case *kmsg.DescribeQuorumRequest:
		if len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 && r.Topics[0].Topic == topicName &&
			r.Topics[0].Partitions[0].Partition == 0 {
			return kraft.DescribeRequest{}
		}
		d.err = kerr.UnknownTopicOrPartition
	default:
		return d.voterChange(req)
	}
	return nil
}

func (d *requestDecoder) vote(r *kmsg.VoteRequest) kraft.Request {
	d.checkClusterID(r.ClusterID)
	if len(r.Topics) == 0 || len(r.Topics[0].Partitions) == 0 {
		d.checkPartition(0, 0, "", 0)
		return nil
	}
	p := &r.Topics[0].Partitions[0]
	d.checkPartition(len(r.Topics), len(r.Topics[0].Partitions), r.Topics[0].Topic, p.Partition)
	out := &kraft.VoteRequest{
		Candidate: kraft.Key{ID: p.CandidateID}, Voter: kraft.Key{ID: kraft.NoID},
		Epoch: kraft.Epoch(p.CandidateEpoch), LastEpoch: kraft.Epoch(p.LastOffsetEpoch),
		End: kraft.Offset(p.LastOffset), PreVote: r.Version >= 2 && p.PreVote,
	}
	if r.Version >= 1 {
		out.Candidate.Dir = p.CandidateDirectoryID
		out.Voter = kraft.Key{ID: r.VoterID, Dir: p.VoterDirectoryID}
	}
	return out
}

func (d *requestDecoder) beginQuorumEpoch(r *kmsg.BeginQuorumEpochRequest) kraft.Request {
	d.checkClusterID(r.ClusterID)
	if len(r.Topics) == 0 || len(r.Topics[0].Partitions) == 0 {
		d.checkPartition(0, 0, "", 0)
		return nil
	}
	p := &r.Topics[0].Partitions[0]
	d.checkPartition(len(r.Topics), len(r.Topics[0].Partitions), r.Topics[0].Topic, p.Partition)
	out := &kraft.BeginQuorumEpochRequest{
		Voter: kraft.Key{ID: kraft.NoID}, Leader: p.LeaderID, Epoch: kraft.Epoch(p.LeaderEpoch),
	}
	if r.Version >= 1 {
		out.Voter = kraft.Key{ID: r.VoterID, Dir: p.VoterDirectoryID}
		for _, e := range r.LeaderEndpoints {
			out.Endpoints = append(out.Endpoints, kraft.Endpoint{Name: e.Name, Host: e.Host, Port: e.Port})
		}
	}
	return out
}

func (d *requestDecoder) endQuorumEpoch(r *kmsg.EndQuorumEpochRequest) kraft.Request {
	d.checkClusterID(r.ClusterID)
	if len(r.Topics) == 0 || len(r.Topics[0].Partitions) == 0 {
		d.checkPartition(0, 0, "", 0)
		return nil
	}
	p := &r.Topics[0].Partitions[0]
	d.checkPartition(len(r.Topics), len(r.Topics[0].Partitions), r.Topics[0].Topic, p.Partition)
	out := &kraft.EndQuorumEpochRequest{Leader: p.LeaderID, Epoch: kraft.Epoch(p.LeaderEpoch)}
	if r.Version == 0 {
		for _, id := range p.PreferredSuccessors {
			out.Successors = append(out.Successors, kraft.Key{ID: id})
		}
		return out
	}
	for _, c := range p.PreferredCandidates {
		out.Successors = append(out.Successors, kraft.Key{ID: c.CandidateID, Dir: c.CandidateDirectoryID})
	}
	for _, e := range r.LeaderEndpoints {
		out.Endpoints = append(out.Endpoints, kraft.Endpoint{Name: e.Name, Host: e.Host, Port: e.Port})
	}
	return out
}

func (d *requestDecoder) fetch(r *kmsg.FetchRequest) kraft.Request {
	d.checkClusterID(r.ClusterID)
	if len(r.Topics) == 0 || len(r.Topics[0].Partitions) == 0 {
		d.checkPartition(0, 0, "", 0)
		return nil
	}
	p := &r.Topics[0].Partitions[0]
	name := r.Topics[0].Topic
	if r.Version >= 13 && r.Topics[0].TopicID == topicID {
		name = topicName
	}
	d.checkPartition(len(r.Topics), len(r.Topics[0].Partitions), name, p.Partition)
	out := &kraft.FetchRequest{
		From: kraft.Key{ID: r.ReplicaID, Dir: p.ReplicaDirectoryID}, Epoch: kraft.Epoch(p.CurrentLeaderEpoch),
		Offset: kraft.Offset(p.FetchOffset), LastEpoch: kraft.Epoch(p.LastFetchedEpoch),
		HighWatermark: kraft.HighWatermarkNotSupported, MaxWait: time.Duration(r.MaxWaitMillis) * time.Millisecond,
		MaxBytes: r.MaxBytes, Pipeline: decodePipelineRequest(&r.UnknownTags),
	}
	if r.Version >= 15 {
		out.From.ID = r.ReplicaState.ID
	}
	if r.Version >= 18 {
		out.HighWatermark = kraft.Offset(p.HighWatermark)
	}
	return out
}

func (d *requestDecoder) fetchSnapshot(r *kmsg.FetchSnapshotRequest) kraft.Request {
	d.checkClusterID(r.ClusterID)
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 || r.Topics[0].Topic != topicName ||
		r.Topics[0].Partitions[0].Partition != 0 {
		if d.err == kerr.None {
			d.err = kerr.UnknownTopicOrPartition
		}
		return nil
	}
	p := &r.Topics[0].Partitions[0]
	id := kraft.SnapshotID{Offset: kraft.Offset(p.SnapshotID.EndOffset), Epoch: kraft.Epoch(p.SnapshotID.Epoch)}
	return &kraft.FetchSnapshotRequest{
		From: kraft.Key{ID: r.ReplicaID, Dir: p.ReplicaDirectoryID}, Epoch: kraft.Epoch(p.CurrentLeaderEpoch),
		ID: id, Position: p.Position, MaxBytes: r.MaxBytes,
	}
}

// requestEncoder converts the core's requests to those of the wire.
type requestEncoder struct{ clusterID *string }

func (e requestEncoder) encode(body kraft.Request) kmsg.Request {
	switch r := body.(type) {
	case *kraft.VoteRequest:
		return e.vote(r)
	case *kraft.BeginQuorumEpochRequest:
		return e.beginQuorumEpoch(r)
	case *kraft.EndQuorumEpochRequest:
		return e.endQuorumEpoch(r)
	case *kraft.FetchRequest:
		return e.fetch(r)
	case *kraft.FetchSnapshotRequest:
		return e.fetchSnapshot(r)
	}
	return e.membershipRequest(body)
}

func (e requestEncoder) vote(r *kraft.VoteRequest) kmsg.Request {
	req, t, p := kmsg.NewPtrVoteRequest(), kmsg.NewVoteRequestTopic(), kmsg.NewVoteRequestTopicPartition()
	req.Version, req.ClusterID, req.VoterID = 2, e.clusterID, r.Voter.ID
	p.CandidateEpoch, p.CandidateID, p.CandidateDirectoryID = int32(r.Epoch), r.Candidate.ID, r.Candidate.Dir
	p.VoterDirectoryID, p.LastOffsetEpoch, p.LastOffset = r.Voter.Dir, int32(r.LastEpoch), int64(r.End)
	p.PreVote = r.PreVote
	t.Topic, t.Partitions = topicName, append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	return req
}

func (e requestEncoder) beginQuorumEpoch(r *kraft.BeginQuorumEpochRequest) kmsg.Request {
	req := kmsg.NewPtrBeginQuorumEpochRequest()
	t, p := kmsg.NewBeginQuorumEpochRequestTopic(), kmsg.NewBeginQuorumEpochRequestTopicPartition()
	req.Version, req.ClusterID, req.VoterID = 1, e.clusterID, r.Voter.ID
	p.VoterDirectoryID, p.LeaderID, p.LeaderEpoch = r.Voter.Dir, r.Leader, int32(r.Epoch)
	t.Topic, t.Partitions = topicName, append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	for _, at := range r.Endpoints {
		le := kmsg.NewBeginQuorumEpochRequestLeaderEndpoint()
		le.Name, le.Host, le.Port = at.Name, at.Host, at.Port
		req.LeaderEndpoints = append(req.LeaderEndpoints, le)
	}
	return req
}

func (e requestEncoder) endQuorumEpoch(r *kraft.EndQuorumEpochRequest) kmsg.Request {
	req := kmsg.NewPtrEndQuorumEpochRequest()
	t, p := kmsg.NewEndQuorumEpochRequestTopic(), kmsg.NewEndQuorumEpochRequestTopicPartition()
	req.Version, req.ClusterID = 1, e.clusterID
	p.LeaderID, p.LeaderEpoch = r.Leader, int32(r.Epoch)
	for _, k := range r.Successors {
		c := kmsg.NewEndQuorumEpochRequestTopicPartitionPreferredCandidate()
		c.CandidateID, c.CandidateDirectoryID = k.ID, k.Dir
		p.PreferredCandidates = append(p.PreferredCandidates, c)
		p.PreferredSuccessors = append(p.PreferredSuccessors, k.ID)
	}
	t.Topic, t.Partitions = topicName, append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	for _, at := range r.Endpoints {
		le := kmsg.NewEndQuorumEpochRequestLeaderEndpoint()
		le.Name, le.Host, le.Port = at.Name, at.Host, at.Port
		req.LeaderEndpoints = append(req.LeaderEndpoints, le)
	}
	return req
}

func (e requestEncoder) fetch(r *kraft.FetchRequest) kmsg.Request {
	req, t, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
	req.Version, req.ClusterID = 18, e.clusterID
	req.ReplicaState.ID, req.ReplicaState.Epoch = r.From.ID, -1
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(r.MaxWait.Milliseconds()), 0, r.MaxBytes
	req.SessionID, req.SessionEpoch = 0, -1
	setPipelineRequest(&req.UnknownTags, r.Pipeline)
	p.CurrentLeaderEpoch, p.FetchOffset, p.LastFetchedEpoch = int32(r.Epoch), int64(r.Offset), int32(r.LastEpoch)
	p.PartitionMaxBytes, p.ReplicaDirectoryID, p.HighWatermark = 0, r.From.Dir, int64(r.HighWatermark)
	t.TopicID, t.Partitions = topicID, append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	return req
}

func (e requestEncoder) fetchSnapshot(r *kraft.FetchSnapshotRequest) kmsg.Request {
	req := kmsg.NewPtrFetchSnapshotRequest()
	t, p := kmsg.NewFetchSnapshotRequestTopic(), kmsg.NewFetchSnapshotRequestTopicPartition()
	req.Version, req.ClusterID, req.ReplicaID, req.MaxBytes = 1, e.clusterID, r.From.ID, r.MaxBytes
	p.CurrentLeaderEpoch, p.Position, p.ReplicaDirectoryID = int32(r.Epoch), r.Position, r.From.Dir
	p.SnapshotID.EndOffset, p.SnapshotID.Epoch = int64(r.ID.Offset), int32(r.ID.Epoch)
	t.Topic, t.Partitions = topicName, append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	return req
}
