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
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/replication/peerlog"
	"github.com/kalda/kalda/internal/peer/request"
)

// Before a cleaner removes a tombstone or a transaction marker, it asks the other replicas how far they have
// compacted (see compact.Gate). The question is a ListOffsets request with a tagged field of Kalda's own,
// tags.CompactionProgress. The cleaner asks the replicas directly each time, so no leader has to collect
// their progress, and no file has to store it.

// progressTimeout bounds the wait for one replica's answer.
const progressTimeout = 2 * time.Second

// replicaProgress is the offset up to which one replica has compacted a partition.
type replicaProgress struct {
	replica meta.NodeID
	offset  batch.Offset
	err     error // why the progress is unknown, in which case offset is -1
}

// CompactionProgress answers the poll of another replica's cleaner. ok is false if compaction is disabled on
// this broker, so that the other replicas do not wait for it.
func (s *Set) CompactionProgress(p *partition.Partition) (answer tags.Progress, ok bool) {
	answer = tags.Progress{TopicID: p.ID(), Cleaned: int64(p.LogStart())}
	// A cleaned offset beyond the end of the log is invalid, and the next round will compact the whole log.
	if cleaned := p.Log().CleanedOffset(); cleaned <= p.LEO() {
		answer.Cleaned = max(answer.Cleaned, int64(cleaned))
	}
	for _, id := range p.Role().Replicas {
		answer.Replicas = append(answer.Replicas, int32(id))
	}
	return answer, s.cleaner.settings().threads > 0
}

// replicaPoll asks other brokers for their compaction progress on any number of partitions. It opens one
// connection to each broker, and does not ask a broker again once a request to it has failed.
type replicaPoll struct {
	set     *Set
	ctx     context.Context
	cancel  context.CancelFunc
	clients *peerlog.Clients
}

func (s *Set) newReplicaPoll() *replicaPoll {
	r := &replicaPoll{set: s, clients: s.cfg.Peers.NewClients("cleaner")}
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
	r.clients.Close()
}

// slowest returns the progress of the other replica that has compacted least. If there is no other replica,
// the offset is math.MaxInt64. If the progress of any replica is unknown, or a coordinator on this broker is
// loading p, the result has an error and the offset -1, so that all tombstones are kept.
func (r *replicaPoll) slowest(p *partition.Partition) replicaProgress {
	if p.Tombstones.Held() {
		return replicaProgress{r.set.cfg.NodeID, -1, errors.New("a coordinator on this broker is loading its state from the log")}
	}
	role := p.Role()
	slowest := replicaProgress{replica: meta.NoNode, offset: math.MaxInt64}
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
			return replicaProgress{id, -1, err}
		}
		if offset < slowest.offset {
			slowest = replicaProgress{replica: id, offset: offset}
		}
	}
	return slowest
}

type listedOffset = kmsg.ListOffsetsResponseTopicPartition

func (r *replicaPoll) ask(id meta.NodeID, p *partition.Partition) (*listedOffset, error) {
	if !r.set.cfg.Image().Broker(id).Active() {
		return nil, errors.New("the broker is offline")
	}
	req := peerlog.NewListOffsetsRequest(p, -1, partition.Latest)
	tags.Set(&req.Topics[0].Partitions[0].UnknownTags, tags.CompactionProgress, nil)
	ctx, cancel := context.WithTimeout(r.ctx, progressTimeout)
	defer cancel()
	return request.AnswerIn(r.clients.Call(ctx, id, req))
}

// compactedOffset returns the offset up to which replica id counts as compacted, given its response.
//
// Apache's brokers, older versions of Kalda and brokers whose cleaner is disabled do not report their
// progress, so the cleaner would wait for them forever. For such a replica the log end offset counts instead,
// as long as the replica is in the ISR and so has not diverged. If the cleaner is not authorized to describe
// the topic, it cannot learn that offset either, and a replica in the ISR counts as completely compacted.
func compactedOffset(
	answer *listedOffset, id meta.NodeID, topic meta.UUID, role *partition.Role,
) (batch.Offset, error) {
	code := kerr.Code(answer.ErrorCode)
	reported, ok := tags.GetProgress(&answer.UnknownTags)
	unknown := func(other int32) bool { return !slices.Contains(role.Replicas, meta.NodeID(other)) }
	switch {
	case code != kerr.None && code != kerr.TopicAuthorizationFailed:
		return -1, code
	case ok && reported.TopicID != topic:
		return -1, errors.New("the replica has a different topic id for this topic name")
	case ok && slices.ContainsFunc(reported.Replicas, unknown):
		return -1, fmt.Errorf("the replica's broker and this broker disagree about the partition's replicas: the other broker lists %v", reported.Replicas)
	case ok:
		return batch.Offset(reported.Cleaned), nil
	case !role.InISR(id):
		return -1, errors.New("the replica does not report its compaction progress, and is not in the ISR")
	case code == kerr.TopicAuthorizationFailed:
		return math.MaxInt64, nil
	}
	return batch.Offset(answer.Offset), nil
}
