package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/peer/request"
)

var (
	errReload  = errors.New("_schemas was truncated or compacted past this node's position, and is being read again")
	errDeleted = subjects.StoreError.Errorf("_schemas was deleted, and this node serves its schemas from memory. Export them or restore the topic; a restart forgets them")
)

// catchUp reads to the leader's high watermark, and publishes the state.
func (s *Store) catchUp(ctx context.Context) error {
	if s.cfg.Image().Topic(schemalog.Topic) == nil {
		if current := s.Current(); current != nil && current.Len() > 0 {
			return errDeleted
		}
		s.cfg.CreateTopic()
		return errors.New("_schemas does not exist yet; creating it takes as many brokers as offsets.topic.replication.factor")
	}
	topicID, p, err := s.partition()
	if err != nil {
		return err
	}
	leader := s.replica(p.Leader, p.LeaderEpoch)
	// A new leader refuses this until its high watermark covers all that earlier ones committed (KIP-207).
	end, err := leader.Offset(ctx, request.Latest)
	if err != nil {
		return explain(err)
	}
	var draft Snapshot
	loading := s.position == nil || s.position.topicID != topicID
	switch {
	case loading:
		draft = Snapshot{State: new(subjects.State), topicID: topicID, lastEpoch: -1, leaderEpoch: -1}
		draft.next, err = leader.Offset(ctx, request.Earliest)
	case s.position.next == end && s.position.leaderEpoch == p.LeaderEpoch:
		return s.publish()
	default:
		draft = *s.position
		draft.State = draft.Copy()
	}
	// Even without new records, a fetch has the leader check that its log continues ours.
	for more := true; more && err == nil; more = draft.next < end {
		err = s.fetch(ctx, leader, &draft, loading)
	}
	if errors.Is(err, errReload) {
		s.position = nil
	}
	if err != nil {
		return fmt.Errorf("reading _schemas at offset %d: %w", draft.next, explain(err))
	}
	draft.leaderEpoch = p.LeaderEpoch
	s.position = &draft
	return s.publish()
}

// publish makes the reader's position the current state, unless that would forget a deleted topic's schemas.
func (s *Store) publish() error {
	if old := s.Current(); old != nil && old != s.position && !s.replacedByMirror(old) {
		if old.topicID != s.position.topicID && !s.position.HasSchemasOf(old.State) {
			return errDeleted
		}
		if s.position.ReserveIDsOf(old.State) {
			s.log.Error("_schemas has lost its newest schemas; import them again, under the same ids")
			clock.Wake(s.lostIDs)
		}
	}
	s.current.Store(s.position)
	return nil
}

// replacedByMirror reports whether this cluster has become a standby since an earlier state. Its records now
// carry the source's ids, so an id that only the deleted topic knew must not keep its old meaning.
func (s *Store) replacedByMirror(old *Snapshot) bool {
	setting := tags.ParseMirror(s.cfg.Image().Config(meta.ConfigTopic, schemalog.Topic)[tags.MirrorKey])
	isMirror := setting.State == tags.Mirroring && !setting.Source.Restore
	return isMirror && old.topicID != s.position.topicID
}

// replica returns a broker's log of _schemas.
func (s *Store) replica(id meta.NodeID, leaderEpoch int32) request.Replica {
	return request.Replica{
		Broker: s.reads.Broker(id), Topic: schemalog.Topic, LeaderEpoch: leaderEpoch, AskAs: request.Consumer,
	}
}

// confirmLeader checks that no in-sync replica knows a later leader epoch. A successor would be one of them.
func (s *Store) confirmLeader(ctx context.Context, epoch int32) error {
	_, p, err := s.partition()
	if err != nil {
		return err
	}
	if p.LeaderEpoch != epoch {
		return kerr.FencedLeaderEpoch
	}
	for _, id := range p.ISR {
		if id == p.Leader {
			continue
		}
		_, err := s.replica(id, epoch).Offset(ctx, request.Latest)
		follows := errors.Is(err, kerr.NotLeaderOrFollower) || errors.Is(err, kerr.UnknownLeaderEpoch)
		if err != nil && !follows {
			return fmt.Errorf("confirming the leader of _schemas: %w", explain(err))
		}
	}
	return nil
}

// fetch applies the log's next batches to a draft.
func (s *Store) fetch(ctx context.Context, leader request.Replica, draft *Snapshot, loading bool) error {
	from := draft.next
	answer, err := leader.Fetch(ctx, from, draft.lastEpoch)
	hasDiverged := err == nil && answer.DivergingEpoch.EndOffset >= 0
	if hasDiverged || errors.Is(err, kerr.OffsetOutOfRange) {
		return errReload
	}
	if err != nil {
		return err
	}
	err = request.EachBatch(answer.RecordBatches, func(v batch.View) error {
		return s.applyBatch(draft, v, loading)
	})
	if err == nil && draft.next == from && int64(from) < answer.HighWatermark {
		return request.ErrNoRecords
	}
	return err
}

func (s *Store) applyBatch(draft *Snapshot, v batch.View, loading bool) error {
	hasGap := v.BaseOffset() != draft.next || v.Count() != v.LastOffsetDelta()+1
	if hasGap && !loading { // Compaction may have removed the tombstone of something that the draft holds.
		return errReload
	}
	draft.next, draft.lastEpoch = v.LastOffset()+1, v.LeaderEpoch()
	return request.EachRecord(v, func(offset batch.Offset, r *batch.Record) error {
		if err := draft.Apply(schemalog.Record{Key: r.Key, Value: r.Value}); err != nil {
			s.log.Warn("the schema registry skips a record of _schemas", "offset", offset, "error", err)
		}
		return nil
	})
}
