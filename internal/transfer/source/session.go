package source

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/ident"
)

// fetchNamesUntil is the last version of Fetch that names its topics.
const fetchNamesUntil = 12

// newFetchRequest returns a consumer's request for uncommitted records, without a session.
func newFetchRequest() *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.SessionEpoch, req.MinBytes = -1, -1, 1
	return req
}

// addToFetch appends a partition. It may fill the whole response, which makes for long reads and writes. The
// partitions take turns instead: a session moves those that were served to its end.
func addToFetch(req *kmsg.FetchRequest, q query) {
	if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != q.name.Topic {
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: q.name.Topic, TopicID: q.topicID})
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.FetchOffset = q.name.Partition, q.leaderEpoch, q.offset
	p.PartitionMaxBytes = mirror.MaxFetchBytes
	topic := &req.Topics[len(req.Topics)-1]
	topic.Partitions = append(topic.Partitions, p)
}

// session is the client's side of a fetch session (KIP-227), in which idle partitions cost no bytes.
type session struct {
	id, epoch int32 // Epoch 0 replaces the session with a new one.
	sent      map[ident.TopicPartition]claim
}

// request returns a request for exactly the given partitions. It may reorder them.
func (s *session) request(claims []claim) *kmsg.FetchRequest {
	req := newFetchRequest()
	if s.epoch == 0 || s.hasReturned(claims) {
		s.epoch, s.sent = 0, make(map[ident.TopicPartition]claim, len(claims))
		sortByService(claims) // A broker that grants no session serves them in this order.
	}
	req.SessionID, req.SessionEpoch = s.id, s.epoch
	for _, c := range claims {
		if sent, ok := s.sent[c.name]; !ok || sent.offset != c.offset {
			addToFetch(req, c.query)
			s.sent[c.name] = c
		}
	}
	if len(s.sent) > len(claims) {
		s.forgetOthers(req, claims)
	}
	return req
}

// hasReturned reports whether a partition has left and come back since the last request. Its cursor needs a
// response, but the session would leave it out as unchanged.
func (s *session) hasReturned(claims []claim) bool {
	for _, c := range claims {
		if sent, ok := s.sent[c.name]; ok && (sent.owner != c.owner || sent.routings != c.routings) {
			return true
		}
	}
	return false
}

func (s *session) forgetOthers(req *kmsg.FetchRequest, claims []claim) {
	others := s.sent
	s.sent = make(map[ident.TopicPartition]claim, len(claims))
	for _, c := range claims {
		s.sent[c.name] = c
		delete(others, c.name)
	}
	for name, c := range others {
		req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{
			Topic: name.Topic, TopicID: c.topicID, Partitions: []int32{name.Partition},
		})
	}
}

// onResponse continues the session, if the broker has granted one. resp is nil after an error.
func (s *session) onResponse(resp *kmsg.FetchResponse) {
	switch {
	case resp == nil:
		s.epoch = 0
	case resp.SessionID == 0:
		s.id, s.epoch = 0, 0
	default:
		s.id, s.epoch = resp.SessionID, s.epoch%math.MaxInt32+1
	}
}
