package fetcher

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// session is the follower's side of a fetch session (KIP-227). It builds the next request, which names only
// what differs from the leader's copy. The zero value starts with a full request.
type session struct {
	id, epoch int32
	size      int // partitions that the leader's copy has after the next request
	req       kmsg.FetchRequest

	partitions []kmsg.FetchRequestTopicPartition // of all topics of req, each of which has a part of the slice
}

// isNew reports whether the next request must be a full one.
func (s *session) isNew() bool { return s.epoch == replica.InitialEpoch }

// reserve makes room for n partitions in the next request.
func (s *session) reserve(n int) { s.partitions = slices.Grow(s.partitions, n) }

// put asks for a partition at a position.
func (s *session) put(fo *follower, pos partition.Position, maxBytes int32) {
	expired := fo.p.ExpiredLocally(pos)
	if !fo.inSession {
		s.size++
	} else if pos == fo.sent && fo.noSpace == fo.sentNoSpace && expired == fo.sentExpired {
		return
	}
	fo.inSession, fo.sent, fo.sentNoSpace, fo.sentExpired = true, pos, fo.noSpace, expired
	if pos.Withdrawn() {
		maxBytes = 1 // The records are discarded.
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.PartitionMaxBytes = fo.key.number, fo.leaderEpoch, maxBytes
	p.FetchOffset, p.LogStartOffset, p.LastFetchedEpoch = int64(pos.LogEnd), int64(pos.LogStart),
		int32(pos.LastEpoch)
	if fo.noSpace {
		p.UnknownTags.Set(replica.NoSpaceTag, nil)
	}
	partition.TagExpiredLocally(&p.UnknownTags, expired)
	if n := len(s.req.Topics); n == 0 || s.req.Topics[n-1].TopicID != fo.key.topic {
		s.req.Topics = append(s.req.Topics, kmsg.FetchRequestTopic{Topic: fo.p.Topic(), TopicID: fo.key.topic})
	}
	t := &s.req.Topics[len(s.req.Topics)-1]
	s.partitions = append(s.partitions, p)
	t.Partitions = s.partitions[len(s.partitions)-len(t.Partitions)-1:]
}

// forget takes a partition out of the session.
func (s *session) forget(fo *follower) {
	if !fo.inSession {
		return
	}
	fo.inSession = false
	s.size--
	if n := len(s.req.ForgottenTopics); n == 0 || s.req.ForgottenTopics[n-1].TopicID != fo.key.topic {
		s.req.ForgottenTopics = append(s.req.ForgottenTopics,
			kmsg.FetchRequestForgottenTopic{Topic: fo.p.Topic(), TopicID: fo.key.topic})
	}
	t := &s.req.ForgottenTopics[len(s.req.ForgottenTopics)-1]
	t.Partitions = append(t.Partitions, fo.key.number)
}

// request completes the next request.
func (s *session) request(cfg *Config, wait time.Duration) *kmsg.FetchRequest {
	r := &s.req
	r.ReplicaID = int32(cfg.NodeID)
	r.ReplicaState = kmsg.FetchRequestReplicaState{ID: r.ReplicaID, Epoch: cfg.BrokerEpoch()}
	r.MaxWaitMillis, r.MinBytes, r.MaxBytes = int32(wait.Milliseconds()), cfg.MinBytes, cfg.responseBytes()
	r.SessionID, r.SessionEpoch = s.id, s.epoch
	return r
}

// advance moves on after a response. It returns false if the leader keeps no session for this fetcher.
func (s *session) advance(id int32) bool {
	s.id, s.epoch = id, replica.NextSessionEpoch(s.epoch)
	if cap(s.partitions) > maxKeptPartitions {
		s.req.Topics, s.partitions = nil, nil
	}
	s.req, s.partitions = kmsg.FetchRequest{Topics: s.req.Topics[:0]}, s.partitions[:0]
	return id != 0
}

// reset empties the session. It keeps the id, so that the next request closes the leader's copy.
func (s *session) reset() { *s = session{id: s.id, epoch: replica.InitialEpoch} }
