package catchup

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/logdirs"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/replication/peerlog"
)

// leaderEndLoop tells the followers that are in doubt where their leaders' logs end: see
// replica.Doubt.AfterFetch. It asks at once, because a follower that is elected while still in doubt waits
// for all replicas. A question that got no answer is repeated after checkInterval.
func (r *runner) leaderEndLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.NeedLeaderEnd:
		case <-time.After(checkInterval):
		}
		r.askLeaderEnds(ctx)
	}
}

func (r *runner) askLeaderEnds(ctx context.Context) {
	asks := offsetQuestions{}
	for p := range r.Table().Replicated {
		if role := p.NeedsLeaderEnd(); role != nil {
			asks.add(p, role.Partition)
		}
	}
	for leader, epochs := range asks {
		for p, end := range r.listOffsets(ctx, leader, epochs, partition.Latest) {
			p.SetLeaderEnd(epochs[p], end)
		}
	}
}

// logStartLoop lets DeleteRecords empty a full disk in ZooKeeper mode. A replica there stops following once
// it is offline, so no fetch brings it the leader's log start. The loop has its own goroutine because it
// waits for the partitions of a stalled disk.
func (r *runner) logStartLoop(ctx context.Context) {
	for clock.Sleep(ctx.Done(), checkInterval) {
		asks := offsetQuestions{}
		for p := range r.Table().Replicated {
			if !p.Role().Stopped() || !logdirs.DirOf(p).Degraded() {
				continue
			}
			if state := p.MetadataState(); state != nil && state.Leader != meta.NoNode && state.Leader != r.NodeID {
				asks.add(p, state)
			}
		}
		for leader, epochs := range asks {
			for p, start := range r.listOffsets(ctx, leader, epochs, partition.Earliest) {
				_ = p.AdoptLogStart(start) // The log directory has been told of the error.
				delete(epochs, p)
			}
			r.reportPositions(ctx, leader, epochs)
		}
	}
}

// reportPositions sends one fetch for each stopped replica whose leader does not serve. That leader may be
// catching up, and then waits to hear where every other log ends.
func (r *runner) reportPositions(
	ctx context.Context, leader meta.NodeID, epochs map[*partition.Partition]int32,
) {
	clients := r.NewClients("repair")
	defer clients.Close()
	for p, epoch := range epochs {
		at, err := p.StoppedPosition()
		if err != nil {
			continue
		}
		req := peerlog.NewFetchRequest(p, epoch, at.LogEnd)
		req.ReplicaID, req.ReplicaState.ID = int32(r.NodeID), int32(r.NodeID)
		part := &req.Topics[0].Partitions[0]
		part.LogStartOffset, part.LastFetchedEpoch = int64(at.LogStart), int32(at.LastEpoch)
		partition.TagExpiredLocally(&part.UnknownTags, p.ExpiredLocally(at))
		_, _ = clients.Fetch(ctx, leader, req) // It is refused, and the next pass repeats it.
	}
}

// offsetQuestions holds, for each leader, the partitions to ask it about with their leader epochs.
type offsetQuestions map[meta.NodeID]map[*partition.Partition]int32

func (q offsetQuestions) add(p *partition.Partition, state *meta.Partition) {
	if q[state.Leader] == nil {
		q[state.Leader] = map[*partition.Partition]int32{}
	}
	q[state.Leader][p] = state.LeaderEpoch
}

// listOffsets sends one ListOffsets request, and leaves out the partitions that got no answer.
func (r *runner) listOffsets(
	ctx context.Context, leader meta.NodeID, epochs map[*partition.Partition]int32, timestamp int64,
) map[*partition.Partition]batch.Offset {
	byTopic := map[string][]kmsg.ListOffsetsRequestTopicPartition{}
	for p, epoch := range epochs {
		part := kmsg.NewListOffsetsRequestTopicPartition()
		part.Partition, part.CurrentLeaderEpoch, part.Timestamp = p.Number(), epoch, timestamp
		byTopic[p.Topic()] = append(byTopic[p.Topic()], part)
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = int32(r.NodeID) // A replica is told the log end, and a consumer the high watermark.
	for topic, parts := range byTopic {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: parts})
	}
	clients := r.NewClients("repair")
	defer clients.Close()
	resp, err := clients.Call(ctx, leader, req)
	if err != nil {
		return nil // The caller asks again.
	}
	offsets := map[*partition.Partition]batch.Offset{}
	for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
		for _, part := range t.Partitions {
			p := r.Table().Topic(t.Topic).Partition(part.Partition)
			if _, asked := epochs[p]; asked && part.ErrorCode == 0 {
				offsets[p] = batch.Offset(part.Offset)
			}
		}
	}
	return offsets
}
