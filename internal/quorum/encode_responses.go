package quorum

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/format/kerr"
)

// Refuse returns a response that fails a quorum request with a top-level error. The message is dropped if the
// API has no field for it.
func Refuse(req kmsg.Request, code kerr.Code, message string) kmsg.Response {
	resp := errorResponse(req, code)
	if message == "" {
		return resp
	}
	switch r := resp.(type) {
	case *kmsg.DescribeQuorumResponse:
		r.ErrorMessage = &message
	case *kmsg.AddRaftVoterResponse:
		r.ErrorMessage = &message
	case *kmsg.RemoveRaftVoterResponse:
		r.ErrorMessage = &message
	}
	return resp
}

// errorResponse returns a response to req with a top-level error.
func errorResponse(req kmsg.Request, code kerr.Code) kmsg.Response {
	resp := req.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.VoteResponse:
		r.ErrorCode = int16(code)
	case *kmsg.BeginQuorumEpochResponse:
		r.ErrorCode = int16(code)
	case *kmsg.EndQuorumEpochResponse:
		r.ErrorCode = int16(code)
	case *kmsg.FetchResponse:
		r.ErrorCode = int16(code)
	case *kmsg.FetchSnapshotResponse:
		r.ErrorCode = int16(code)
	case *kmsg.AddRaftVoterResponse:
		r.ErrorCode = int16(code)
	case *kmsg.RemoveRaftVoterResponse:
		r.ErrorCode = int16(code)
	case *kmsg.UpdateRaftVoterResponse:
		r.ErrorCode = int16(code)
	case *kmsg.DescribeQuorumResponse:
		r.ErrorCode = int16(code)
	}
	return resp
}

// encodeResponse converts the core's answer to the wire response for req.
func encodeResponse(req kmsg.Request, body kraft.Response) kmsg.Response {
	switch b := body.(type) {
	case *kraft.VoteResponse:
		return voteResponse(req, b)
	case *kraft.BeginQuorumEpochResponse:
		return beginQuorumEpochResponse(req, &b.Status)
	case *kraft.EndQuorumEpochResponse:
		return endQuorumEpochResponse(req, &b.Status)
	case *kraft.FetchResponse:
		return fetchResponse(req.(*kmsg.FetchRequest), b)
	case *kraft.FetchSnapshotResponse:
		return fetchSnapshotResponse(req, b)
	case *kraft.DescribeResponse:
		return describeResponse(req, b)
	case *kraft.VoterResponse:
		return voterResponse(req, b)
	}
	return errorResponse(req, kerr.UnknownServerError)
}

// leaderEndpoints returns the endpoints if req is of version since or later, and otherwise nil. They are a
// tagged field, which kmsg would encode in any version.
func leaderEndpoints(req kmsg.Request, since int16, endpoints []kraft.Endpoint) []kraft.Endpoint {
	if req.GetVersion() < since {
		return nil
	}
	return endpoints
}

func voteResponse(req kmsg.Request, b *kraft.VoteResponse) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.VoteResponse)
	t, p := kmsg.NewVoteResponseTopic(), kmsg.NewVoteResponseTopicPartition()
	p.ErrorCode, p.LeaderID, p.LeaderEpoch, p.VoteGranted = int16(b.Error), b.Leader, int32(b.Epoch), b.Granted
	t.Topic, t.Partitions = topicName, append(t.Partitions, p)
	resp.Topics = append(resp.Topics, t)
	for _, at := range leaderEndpoints(req, 1, b.Endpoints) {
		e := kmsg.NewVoteResponseNodeEndpoint()
		e.NodeID, e.Host, e.Port = b.Leader, at.Host, at.Port
		resp.NodeEndpoints = append(resp.NodeEndpoints, e)
	}
	return resp
}

func beginQuorumEpochResponse(req kmsg.Request, b *kraft.Status) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.BeginQuorumEpochResponse)
	t, p := kmsg.NewBeginQuorumEpochResponseTopic(), kmsg.NewBeginQuorumEpochResponseTopicPartition()
	p.ErrorCode, p.LeaderID, p.LeaderEpoch = int16(b.Error), b.Leader, int32(b.Epoch)
	t.Topic, t.Partitions = topicName, append(t.Partitions, p)
	resp.Topics = append(resp.Topics, t)
	for _, at := range leaderEndpoints(req, 1, b.Endpoints) {
		e := kmsg.NewBeginQuorumEpochResponseNodeEndpoint()
		e.NodeID, e.Host, e.Port = b.Leader, at.Host, at.Port
		resp.NodeEndpoints = append(resp.NodeEndpoints, e)
	}
	return resp
}

func endQuorumEpochResponse(req kmsg.Request, b *kraft.Status) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.EndQuorumEpochResponse)
	t, p := kmsg.NewEndQuorumEpochResponseTopic(), kmsg.NewEndQuorumEpochResponseTopicPartition()
	p.ErrorCode, p.LeaderID, p.LeaderEpoch = int16(b.Error), b.Leader, int32(b.Epoch)
	t.Topic, t.Partitions = topicName, append(t.Partitions, p)
	resp.Topics = append(resp.Topics, t)
	for _, at := range leaderEndpoints(req, 1, b.Endpoints) {
		e := kmsg.NewEndQuorumEpochResponseNodeEndpoint()
		e.NodeID, e.Host, e.Port = b.Leader, at.Host, at.Port
		resp.NodeEndpoints = append(resp.NodeEndpoints, e)
	}
	return resp
}

func fetchResponse(req *kmsg.FetchRequest, b *kraft.FetchResponse) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	t, p := kmsg.NewFetchResponseTopic(), kmsg.NewFetchResponseTopicPartition()
	p.ErrorCode, p.HighWatermark, p.LogStartOffset = int16(b.Error), int64(b.HighWatermark), int64(b.LogStart)
	p.LastStableOffset = -1
	p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = b.Leader, int32(b.Epoch)
	if b.Diverging != nil {
		p.DivergingEpoch.Epoch, p.DivergingEpoch.EndOffset = int32(b.Diverging.Epoch), int64(b.Diverging.End)
	}
	if b.Snapshot != nil {
		p.SnapshotID.Epoch, p.SnapshotID.EndOffset = int32(b.Snapshot.Epoch), int64(b.Snapshot.Offset)
	}
	setPipelineResponse(&resp.UnknownTags, b.Pipeline)
	p.RecordBatches = b.Records
	if p.RecordBatches == nil {
		p.RecordBatches = []byte{} // Send an empty record set rather than a null one.
	}
	t.Topic, t.TopicID, t.Partitions = topicName, topicID, append(t.Partitions, p)
	resp.Topics = append(resp.Topics, t)
	for _, at := range leaderEndpoints(req, 16, b.Endpoints) {
		e := kmsg.NewFetchResponseBroker()
		e.NodeID, e.Host, e.Port = b.Leader, at.Host, int32(at.Port)
		resp.Brokers = append(resp.Brokers, e)
	}
	return resp
}

func fetchSnapshotResponse(req kmsg.Request, b *kraft.FetchSnapshotResponse) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.FetchSnapshotResponse)
	t, p := kmsg.NewFetchSnapshotResponseTopic(), kmsg.NewFetchSnapshotResponseTopicPartition()
	p.ErrorCode, p.Size, p.Position, p.Bytes = int16(b.Error), b.Size, b.Position, b.Data
	if p.Bytes == nil {
		p.Bytes = []byte{}
	}
	p.SnapshotID.EndOffset, p.SnapshotID.Epoch = int64(b.ID.Offset), int32(b.ID.Epoch)
	p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = b.Leader, int32(b.Epoch)
	t.Topic, t.Partitions = topicName, append(t.Partitions, p)
	resp.Topics = append(resp.Topics, t)
	for _, at := range leaderEndpoints(req, 1, b.Endpoints) {
		e := kmsg.NewFetchSnapshotResponseNodeEndpoint()
		e.NodeID, e.Host, e.Port = b.Leader, at.Host, at.Port
		resp.NodeEndpoints = append(resp.NodeEndpoints, e)
	}
	return resp
}

func describeResponse(req kmsg.Request, b *kraft.DescribeResponse) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeQuorumResponse)
	t, p := kmsg.NewDescribeQuorumResponseTopic(), kmsg.NewDescribeQuorumResponseTopicPartition()
	p.ErrorCode, p.LeaderID, p.LeaderEpoch = int16(b.Error), b.Leader, int32(b.Epoch)
	p.HighWatermark = int64(b.HighWatermark)
	resp.ErrorMessage, p.ErrorMessage = new(""), new("") // Apache's default is empty, not null.
	if b.Error != kerr.None {
		p.ErrorMessage = nil // Clients then use the code's own text.
	}
	p.CurrentVoters, p.Observers = replicaStates(b.Voters), replicaStates(b.Observers)
	t.Topic, t.Partitions = topicName, append(t.Partitions, p)
	resp.Topics = append(resp.Topics, t)
	for _, v := range b.Nodes {
		n := kmsg.NewDescribeQuorumResponseNode()
		n.NodeID = v.ID
		for _, at := range v.Endpoints {
			l := kmsg.NewDescribeQuorumResponseNodeListener()
			l.Name, l.Host, l.Port = at.Name, at.Host, at.Port
			n.Listeners = append(n.Listeners, l)
		}
		resp.Nodes = append(resp.Nodes, n)
	}
	return resp
}

func replicaStates(in []kraft.Replica) []kmsg.DescribeQuorumResponseTopicPartitionReplicaState {
	out := make([]kmsg.DescribeQuorumResponseTopicPartitionReplicaState, 0, len(in))
	for _, r := range in {
		s := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
		s.ReplicaID, s.ReplicaDirectoryID, s.LogEndOffset = r.ID, r.Dir, int64(r.End)
		s.LastFetchTimestamp, s.LastCaughtUpTimestamp = r.LastFetch, r.LastCaughtUp
		out = append(out, s)
	}
	return out
}
