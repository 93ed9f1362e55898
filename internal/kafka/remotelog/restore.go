package remotelog

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/tier"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/replication/peerlog"
)

// Restore starts to move a replica past the offsets that a source replica has only in remote storage. For a
// follower, the source is the leader. For an elected replica that catches up, it is any other replica. The
// caller repeats the call until the restore has succeeded.
//
// As in Apache Kafka, the replica trusts the copy's epochs and aborted transactions. So it inherits a damaged
// epoch, and in a log that was once compacted it can miss an abort that the uploader had compacted away.
func (t *Tier) Restore(p *partition.Partition, leaderEpoch int32, source meta.NodeID) {
	r := t.replicaOf(p)
	t.start(&r.restoring, &t.restorers, r, func() error {
		t.count(r, func(c *Counters) { c.RestoreRequests.Inc() })
		err := t.restore(r, leaderEpoch, source)
		if t.isFailure(err) {
			t.count(r, func(c *Counters) { c.RestoreErrors.Inc() })
		}
		return err
	})
}

func (t *Tier) restore(r *replica, leaderEpoch int32, source meta.NodeID) error {
	role := r.Role()
	copiesFromSource := source != t.self && (role.Following || role.CatchingUp)
	if role.LeaderEpoch != leaderEpoch || !copiesFromSource || !r.Config().Tiering.Enabled {
		return nil
	}
	askAs := int32(t.self)
	if role.CatchingUp {
		askAs = peerlog.DebugReplica
	}
	client := t.replicaClient(r.id, source, leaderEpoch, askAs)
	localStart, err := client.Offset(t.ctx, partition.EarliestLocal)
	if err != nil {
		return err
	}
	logStart, err := client.Offset(t.ctx, partition.Earliest)
	if err != nil || logStart >= localStart || r.LEO() >= localStart { // The replica can simply fetch again.
		return err
	}
	from := localStart
	if t.settings.Load().startAtLastTiered && role.Following && r.LEO() == r.LocalStart() {
		if pending, err := client.Offset(t.ctx, partition.EarliestPendingUpload); err == nil {
			from = max(from, pending)
		}
	}
	if role.CatchingUp { // The source may have missed a deletion.
		logStart = max(logStart, r.LogStart())
	}
	bounds := sourceBounds{logStart, localStart}
	segment, err := t.findRestorePoint(r, client, from)
	if err == nil {
		return t.restartAfter(r, leaderEpoch, segment, bounds)
	} else if !errors.Is(err, errNoRestorePoint) {
		return err
	}
	if found, err := t.restoreByCopying(r, client, bounds); found || err != nil {
		return err
	}
	if role.CatchingUp { // No leader will correct the source's log start.
		if err = t.checkDeleted(t.catalogOf(r.id), r, localStart); err == nil {
			err = r.AsFollower(leaderEpoch).ResetToLeader(r.LEO(), localStart, math.MaxInt64)
		}
	}
	return err
}

// sourceBounds are the offsets between which a source's records are only in remote storage.
type sourceBounds struct{ logStart, localStart batch.Offset }

// restartAfter empties the replica's log, which then starts at the end of the remote segment s.
func (t *Tier) restartAfter(r *replica, leaderEpoch int32, s *tier.Segment, source sourceBounds) error {
	prefix, err := t.readPrefix(&s.Segment, source.logStart)
	if err != nil {
		return err
	}
	return r.AsFollower(leaderEpoch).RestartAfterRemote(source.localStart, s.End, prefix)
}

// readPrefix fetches the leader epochs and the producers at a segment's end.
func (t *Tier) readPrefix(s *tiering.Segment, logStart batch.Offset) (*seglog.RemotePrefix, error) {
	_, indexes, err := t.readObjects(s)
	if err != nil {
		return nil, err
	}
	prefix, err := prefixOf(s, indexes, logStart)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.Key(t.prefix), err)
	}
	return prefix, nil
}

var errNoRestorePoint = errors.New("no remote segment of the source replica's log")

// findRestorePoint returns a segment of the source's log that ends at or after offset from.
func (t *Tier) findRestorePoint(r *replica, client replicaClient, from batch.Offset) (*tier.Segment, error) {
	c := t.catalogOf(r.id)
	if err := t.refresh(t.ctx, c); err != nil {
		return nil, err
	}
	segments, _ := c.segments(r.id)
	candidates := segments.RestoreCandidates(from)
	for _, s := range candidates {
		if agrees, err := client.hasEpochUpTo(t.ctx, s.LastEpoch(), s.End); err != nil || agrees {
			return s, err
		}
	}
	if client.AskAs == peerlog.DebugReplica {
		if s, err := findContinuation(t.ctx, client, candidates); s != nil || err != nil {
			return s, err
		}
	}
	return nil, fmt.Errorf("%s has %w that ends at or after offset %d", c, errNoRestorePoint, from)
}

// findContinuation returns a segment that agrees with a source up to the source's end, or nil. Such a source
// has lost its tail, and the segment has committed records that follow.
func findContinuation(ctx context.Context, source replicaClient, of []*tier.Segment) (*tier.Segment, error) {
	end, err := source.Offset(ctx, partition.Latest)
	if err != nil {
		return nil, err
	}
	for _, s := range of {
		if s.Start >= end || s.End <= end {
			continue
		}
		if agrees, err := source.hasEpochUpTo(ctx, tier.EpochAt(s.Epochs, end-1), end); err != nil || agrees {
			return s, err
		}
	}
	return nil, nil //nolint:nilnil // There is none.
}

func prefixOf(s *tiering.Segment, x *tiering.Indexes, logStart batch.Offset) (*seglog.RemotePrefix, error) {
	epochs, err := seglog.DecodeEpochs(x.Epochs)
	if err != nil {
		return nil, fmt.Errorf("leader epochs: %w", err)
	}
	if tier.EpochAt(toEpochStarts(epochs), s.End-1) != s.LastEpoch() {
		return nil, fmt.Errorf("%w: the leader epochs contradict the segment's metadata", tiering.ErrCorrupt)
	}
	if _, err := batch.DecodeProducers(x.Producers); err != nil {
		return nil, fmt.Errorf("producer snapshot: %w", err)
	}
	return &seglog.RemotePrefix{LogStart: logStart, Epochs: epochs, Producers: x.Producers}, nil
}
