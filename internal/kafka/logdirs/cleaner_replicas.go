package logdirs

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/montag"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/peer"
)

// A cleaner asks the other replicas how far they have compacted before it removes a tombstone or a marker
// (see compact.Gate). It asks them directly and each time, so the answer needs no leader and no file.

const (
	// debugReplica is the replica id for which followers answer ListOffsets too.
	debugReplica = -2
	// progressTimeout bounds the wait for one replica's answer.
	progressTimeout = 2 * time.Second
)

// progress is how far one replica has compacted a partition.
type progress struct {
	replica meta.NodeID
	offset  batch.Offset
	err     error // why that is unknown; offset is -1 then
}

// CompactionProgress is this replica's answer to another one's cleaner. ok is false if this broker does not
// compact at all, so that nobody waits for it to.
func (s *Set) CompactionProgress(p *partition.Partition) (answer montag.Progress, ok bool) {
	answer = montag.Progress{TopicID: p.ID(), Cleaned: int64(p.LogStart())}
	if cleaned := p.Log().Cleaned(); cleaned <= p.LEO() { // Otherwise the next round starts over.
		answer.Cleaned = max(answer.Cleaned, int64(cleaned))
	}
	for _, id := range p.Role().Replicas {
		answer.Replicas = append(answer.Replicas, int32(id))
	}
	return answer, s.cleaner.settings().threads > 0
}

// replicaPoll asks other brokers about any number of partitions. It opens one connection to each, and does
// not wait twice for a broker that is silent.
type replicaPoll struct {
	set     *Set
	ctx     context.Context
	cancel  context.CancelFunc
	clients map[meta.NodeID]*peer.Client
	failed  map[meta.NodeID]error
}

func (s *Set) newReplicaPoll() *replicaPoll {
	r := &replicaPoll{set: s, clients: map[meta.NodeID]*peer.Client{}, failed: map[meta.NodeID]error{}}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	go func() {
		select {
		case <-s.stop:
			r.cancel()
		case <-r.ctx.Done():
		}
	}()
	return r
}

func (r *replicaPoll) close() {
	r.cancel()
	for _, client := range r.clients {
		client.Close()
	}
}

// slowest returns the other replica that has compacted least. Without one, the offset is unlimited.
func (r *replicaPoll) slowest(p *partition.Partition) progress {
	if p.DeletesHeld() {
		return progress{r.set.cfg.NodeID, -1, errors.New("a coordinator is loading the log")}
	}
	role := p.Role()
	slowest := progress{replica: meta.NoNode, offset: math.MaxInt64}
	for _, id := range role.Replicas {
		if id == r.set.cfg.NodeID {
			continue
		}
		answer, err := r.ask(id, p)
		var offset batch.Offset
		if err == nil {
			offset, err = compactedOffset(answer, id, p.ID(), role)
		}
		if err != nil {
			return progress{id, -1, err}
		}
		if offset < slowest.offset {
			slowest = progress{replica: id, offset: offset}
		}
	}
	return slowest
}

type listedOffset = kmsg.ListOffsetsResponseTopicPartition

func (r *replicaPoll) ask(id meta.NodeID, p *partition.Partition) (*listedOffset, error) {
	cfg := &r.set.cfg
	if !cfg.Image().Broker(id).Active() {
		return nil, errors.New("the broker is offline")
	}
	if err := r.failed[id]; err != nil {
		return nil, err
	}
	if r.clients[id] == nil {
		r.clients[id] = peer.New(peer.Config{
			Addr: func() (string, error) { return cfg.BrokerAddr(id) }, Network: cfg.Network,
			ClientID: fmt.Sprintf("broker-%d-cleaner", cfg.NodeID), MaxResponseBytes: 1 << 20,
			Identity: peer.Expect(cfg.ClusterID, id),
		})
	}
	part := kmsg.NewListOffsetsRequestTopicPartition()
	part.Partition, part.Timestamp = p.Number(), partition.Latest
	montag.Set(&part.UnknownTags, montag.CompactionProgress, nil)
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = debugReplica
	req.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: p.Topic(), Partitions: []kmsg.ListOffsetsRequestTopicPartition{part}},
	}
	ctx, cancel := context.WithTimeout(r.ctx, progressTimeout)
	defer cancel()
	resp, err := r.clients[id].Call(ctx, req)
	if err != nil {
		r.failed[id] = err
		return nil, err
	}
	topics := resp.(*kmsg.ListOffsetsResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return nil, errors.New("its ListOffsets response is not about this partition")
	}
	return &topics[0].Partitions[0], nil
}

// compactedOffset interprets the answer of replica id.
//
// Apache's brokers and older versions of Kalda do not tell how far they have compacted. Waiting for that
// would never end, so the end of such a replica's log counts instead, while it is in sync and so has not
// diverged. If the cleaner may not even describe the topic, being in sync has to be enough.
func compactedOffset(
	answer *listedOffset, id meta.NodeID, topic meta.UUID, role *partition.Role,
) (batch.Offset, error) {
	code := kerr.Code(answer.ErrorCode)
	reported, ok := montag.GetProgress(&answer.UnknownTags)
	unknown := func(other int32) bool { return !slices.Contains(role.Replicas, meta.NodeID(other)) }
	switch {
	case code != kerr.None && code != kerr.TopicAuthorizationFailed:
		return -1, code
	case ok && reported.TopicID != topic:
		return -1, errors.New("it has another topic of this name")
	case ok && slices.ContainsFunc(reported.Replicas, unknown):
		return -1, fmt.Errorf("its metadata assigns the replicas %v", reported.Replicas)
	case ok:
		return batch.Offset(reported.Cleaned), nil
	case !role.InISR(id):
		return -1, errors.New("it is out of sync")
	case code == kerr.TopicAuthorizationFailed:
		return math.MaxInt64, nil
	}
	return batch.Offset(answer.Offset), nil
}
