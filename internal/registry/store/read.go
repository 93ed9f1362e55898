package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/mirrortag"
	"github.com/kalda/kalda/internal/format/schemalog"
)

const (
	fetchBytes = 1 << 20

	// The timestamps with which ListOffsets asks for the two ends of a log.
	latest   = -1
	earliest = -2
)

var (
	errNoRecords = errors.New("the leader sent no records")
	errReload    = errors.New("_schemas was truncated or compacted past this node's position, and is being read again")
	errDeleted   = subjects.StoreError.Errorf("_schemas was deleted, and this node serves its schemas from memory. Export them or restore the topic; a restart forgets them")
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
	// A new leader refuses this until its high watermark covers all that earlier ones committed (KIP-207).
	end, err := s.listOffset(ctx, p.Leader, p.LeaderEpoch, latest)
	if err != nil {
		return err
	}
	var draft Snapshot
	loading := s.position == nil || s.position.topicID != topicID
	switch {
	case loading:
		draft = Snapshot{State: new(subjects.State), topicID: topicID, lastEpoch: -1, leaderEpoch: -1}
		draft.next, err = s.listOffset(ctx, p.Leader, p.LeaderEpoch, earliest)
	case s.position.next == end && s.position.leaderEpoch == p.LeaderEpoch:
		return s.publish()
	default:
		draft = *s.position
		draft.State = draft.Copy()
	}
	// Even without new records, a fetch has the leader check that its log continues ours.
	for more := true; more && err == nil; more = draft.next < end {
		err = s.fetch(ctx, p, &draft, loading)
	}
	if errors.Is(err, errReload) {
		s.position = nil
	}
	if err != nil {
		return fmt.Errorf("reading _schemas at offset %d: %w", draft.next, err)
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
	setting := mirrortag.Parse(s.cfg.Image().Config(meta.ConfigTopic, schemalog.Topic)[mirrortag.Key])
	isMirror := setting.State == mirrortag.Mirroring && !setting.Source.Restore
	return isMirror && old.topicID != s.position.topicID
}

func (s *Store) listOffset(ctx context.Context, id meta.NodeID, epoch int32, timestamp int64) (int64, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{
		Topic:      schemalog.Topic,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: epoch, Timestamp: timestamp}},
	}}
	resp, err := req.RequestWith(ctx, s.reads.Broker(id))
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, errMalformed
	}
	answer := resp.Topics[0].Partitions[0]
	return answer.Offset, explain(answer.ErrorCode)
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
		_, err := s.listOffset(ctx, id, epoch, latest)
		follows := errors.Is(err, kerr.NotLeaderOrFollower) || errors.Is(err, kerr.UnknownLeaderEpoch)
		if err != nil && !follows {
			return fmt.Errorf("confirming the leader of _schemas: %w", err)
		}
	}
	return nil
}

// fetch applies the log's next batches to a draft.
func (s *Store) fetch(ctx context.Context, p *meta.Partition, draft *Snapshot, loading bool) error {
	from := kmsg.NewFetchRequestTopicPartition()
	from.FetchOffset, from.LastFetchedEpoch = draft.next, draft.lastEpoch
	from.CurrentLeaderEpoch, from.PartitionMaxBytes = p.LeaderEpoch, fetchBytes
	answer, err := fetchPartition(ctx, s.reads.Broker(p.Leader), schemalog.Topic, from)
	if err != nil {
		return err
	}
	if kerr.Code(answer.ErrorCode) == kerr.OffsetOutOfRange || answer.DivergingEpoch.EndOffset >= 0 {
		return errReload
	}
	if err := explain(answer.ErrorCode); err != nil {
		return err
	}
	err = eachBatch(answer.RecordBatches, func(v batch.View) error { return s.applyBatch(draft, v, loading) })
	if err == nil && draft.next == from.FetchOffset && draft.next < answer.HighWatermark {
		return errNoRecords
	}
	return err
}

func (s *Store) applyBatch(draft *Snapshot, v batch.View, loading bool) error {
	hasGap := int64(v.BaseOffset()) != draft.next || v.Count() != v.LastOffsetDelta()+1
	if hasGap && !loading { // Compaction may have removed the tombstone of something that the draft holds.
		return errReload
	}
	draft.next, draft.lastEpoch = int64(v.LastOffset())+1, int32(v.LeaderEpoch())
	return eachRecord(v, func(offset int64, r schemalog.Record) bool {
		if err := draft.Apply(r); err != nil {
			s.log.Warn("the schema registry skips a record of _schemas", "offset", offset, "error", err)
		}
		return true
	})
}

func fetchPartition(
	ctx context.Context, leader kmsg.Requestor, topic string, from kmsg.FetchRequestTopicPartition,
) (*kmsg.FetchResponseTopicPartition, error) {
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{from}}}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errMalformed
	}
	return &resp.Topics[0].Partitions[0], nil
}

// eachBatch visits the whole batches of a fetch, in the current format.
func eachBatch(fetched []byte, visit func(batch.View) error) error {
	for {
		entry, rest, err := batch.NextEntry(fetched)
		if errors.Is(err, batch.ErrShort) {
			return nil
		}
		if err == nil {
			err = batch.VerifyEntry(entry)
		}
		if err != nil {
			return err
		}
		v, err := batch.Upconvert(entry, nil)
		if err != nil {
			return err
		}
		if err := visit(v); err != nil {
			return err
		}
		fetched = rest
	}
}

func eachRecord(v batch.View, visit Visitor) error {
	if v.Control() {
		return nil
	}
	records, err := v.Records(nil)
	if err != nil {
		return err
	}
	defer records.Close()
	var r batch.Record
	for records.Next(&r) {
		offset := int64(v.BaseOffset()) + int64(r.OffsetDelta)
		if !visit(offset, schemalog.Record{Key: r.Key, Value: r.Value}) {
			return errScanEnded
		}
	}
	return records.Err()
}
