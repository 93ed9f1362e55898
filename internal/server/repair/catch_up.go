package repair

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/server/partition"
	"github.com/kalda/kalda/internal/server/peer"
)

// catchUpInterval is the pause after a pass that only waited for other replicas.
const catchUpInterval = 50 * time.Millisecond

// catchUpLoop drives the replica.Recovery of uncleanly elected leaders.
func (r *repairer) catchUpLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.Elected:
			r.catchUpAll(ctx)
		}
	}
}

// source is a broker to copy from.
type source struct {
	client *peer.Client
	err    error // of a call in this pass, so that a dead broker costs one timeout and not one a partition
}

// catchUpAll makes passes over the partitions, a step for each, until none is catching up.
func (r *repairer) catchUpAll(ctx context.Context) {
	sources := map[meta.NodeID]*source{}
	for pending, pause := true, time.Duration(0); pending && sleep(ctx, pause); {
		pending, pause = false, catchUpInterval
		for p := range r.replicated {
			if role := p.Role(); role.CatchingUp && ctx.Err() == nil {
				if pending = true; r.catchUp(ctx, p, role.LeaderEpoch, sources) {
					pause = 0
				}
			}
		}
		for _, s := range sources {
			s.err = nil
		}
	}
	for _, s := range sources {
		s.client.Close()
	}
}

func (r *repairer) catchUp(
	ctx context.Context, p *partition.Partition, epoch int32, sources map[meta.NodeID]*source,
) (copied bool) {
	step := p.PlanCatchUp(epoch)
	if step.Done {
		if len(step.Unheard) > 0 {
			r.Log.Warn("leading without having heard from all replicas; records that only they hold are lost",
				"partition", p.String(), "replicas", step.Unheard)
		}
		r.Log.Info("caught up after an unclean election", "partition", p.String(), "logEnd", step.Local.LogEnd)
		r.OnCaughtUp(p, epoch)
	}
	if step.Source == meta.NoNode {
		return false
	}
	if sources[step.Source] == nil {
		sources[step.Source] = &source{client: r.newClient(step.Source)}
	}
	err := sources[step.Source].copyTo(ctx, p, epoch, step)
	p.OnCopyResult(epoch, step.Source, err)
	return err == nil
}

// copyTo moves the local log one fetch closer to the source's, as a follower of it would.
func (s *source) copyTo(ctx context.Context, p *partition.Partition, epoch int32,
	step replica.RecoveryStep,
) error {
	end := step.Local.LogEnd
	if end < step.Best.LogStart {
		return p.ResetToLeader(epoch, step.Best.LogStart, step.Best.LogEnd)
	}
	req := newFetchRequest(p, epoch, end)
	req.Topics[0].Partitions[0].LastFetchedEpoch = int32(step.Local.LastEpoch)
	var part *kmsg.FetchResponseTopicPartition
	if s.err == nil {
		part, s.err = fetchPartition(ctx, s.client, req)
	}
	switch {
	case s.err != nil:
		return s.err
	case part.ErrorCode != 0:
		return kerr.Code(part.ErrorCode)
	case part.DivergingEpoch.EndOffset >= 0:
		return p.TruncateDiverged(epoch, replica.EpochEnd{
			Epoch: batch.Epoch(part.DivergingEpoch.Epoch), End: batch.Offset(part.DivergingEpoch.EndOffset),
		})
	}
	err := p.AppendFetched(epoch, end, partition.Fetched{
		Records: part.RecordBatches, HighWatermark: batch.Offset(part.HighWatermark),
		LogStart: batch.Offset(part.LogStartOffset),
	})
	if err == nil && p.LEO() == end { // Apache's brokers serve this fetch only up to their high watermark.
		err = fmt.Errorf("no records at offset %d", end)
	}
	return err
}
