package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/peer"
)

const (
	// conflictPause gives the write that came first time to commit.
	conflictPause = 2 * time.Millisecond
	// A batch above compressBytes is compressed, so that the largest schemas fit max.message.bytes.
	compressBytes = 256 << 10
)

// errStaleSnapshot means that nothing was appended, and that the write must be planned again.
var errStaleSnapshot = errors.New("_schemas has changed since it was read")

// Plan returns the records, if any, that carry out a request on a state.
type Plan func(*subjects.State) ([]schemalog.Record, error)

// Write commits a plan's records directly after the state that they were planned for. It plans again if
// another write comes first. After an append with an unknown outcome, it does so only if the request is
// repeatable; deleting a subject's latest version, for example, is not.
func (s *Store) Write(ctx context.Context, plan Plan, repeatable bool) error {
	if err := s.cfg.CheckTopic(); err != nil {
		return err
	}
	if err := s.cfg.CheckACLs(); err != nil {
		return fmt.Errorf("this node's ACLs may be outdated: %w", err)
	}
	select {
	case s.writeSlot <- struct{}{}:
		defer func() { <-s.writeSlot }()
	case <-ctx.Done():
		return subjects.Timeout.Errorf("earlier writes to _schemas did not finish in time")
	}
	for {
		err := s.checkNoForeignRegistry(ctx)
		if err == nil {
			err = s.planAndAppend(ctx, plan, repeatable)
		}
		if err == nil || isPermanent(err) || !clock.Sleep(ctx.Done(), retryPause) {
			return err
		}
	}
}

// planAndAppend repeats only after conflicts.
func (s *Store) planAndAppend(ctx context.Context, plan Plan, repeatable bool) error {
	for pause := conflictPause; ; pause = min(pause+conflictPause, retryPause) {
		snapshot, err := s.Sync(ctx)
		if err != nil {
			return err
		}
		records, err := plan(snapshot.State)
		if err != nil || len(records) == 0 {
			return err
		}
		err = s.append(ctx, snapshot, records)
		if err == nil {
			_, _ = s.Sync(ctx) // Look-ups by id now show the write. It is committed even if this fails.
			return nil
		}
		if !errors.Is(err, errStaleSnapshot) {
			if repeatable || isPermanent(err) || errors.Is(err, kerr.NotEnoughReplicas) {
				return fmt.Errorf("writing to _schemas: %w", err)
			}
			return subjects.StoreError.Errorf("the write to _schemas may or may not have taken effect: %v", err)
		}
		if !clock.Sleep(ctx.Done(), pause) {
			return subjects.Timeout.Errorf("other writes to _schemas kept coming first, or are not committed yet")
		}
	}
}

// append returns errStaleSnapshot if the log does not end where the snapshot does.
func (s *Store) append(ctx context.Context, after *Snapshot, records []schemalog.Record) error {
	topicID, p, err := s.partition()
	if err != nil || topicID != after.topicID {
		return errStaleSnapshot
	}
	encoded, err := encodeBatch(records)
	if err != nil {
		return err
	}
	sent := kmsg.ProduceRequestTopicPartition{Records: encoded}
	tags.Condition{End: int64(after.next), LeaderEpoch: int64(after.leaderEpoch)}.Set(&sent.UnknownTags)
	req := &kmsg.ProduceRequest{
		Acks: tags.ConditionalAcks, TimeoutMillis: int32(callTimeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{
			{Topic: schemalog.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{sent}},
		},
	}
	resp, err := req.RequestWith(ctx, s.writes.Broker(p.Leader))
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return errMalformed
	}
	answer := &resp.Topics[0].Partitions[0]
	_, compared := tags.GetPartitionStatus(&answer.UnknownTags)
	switch code := kerr.Code(answer.ErrorCode); {
	case code == kerr.OffsetOutOfRange, code == kerr.NotLeaderOrFollower && !compared:
		return errStaleSnapshot
	case code == kerr.PolicyViolation && answer.ErrorMessage != nil: // _schemas is a mirror.
		return subjects.NotPermitted.Errorf("%s", *answer.ErrorMessage)
	}
	return explain(kerr.FromWire(answer.ErrorCode))
}

func encodeBatch(records []schemalog.Record) ([]byte, error) {
	list := make([]batch.Record, len(records))
	for i, r := range records {
		list[i] = batch.Record{OffsetDelta: int32(i), Key: r.Key, Value: r.Value}
	}
	now := time.Now().UnixMilli()
	header := batch.MetaWithoutProducer(0, -1, now)
	if batch.MaxRecordsSize(list) > compressBytes {
		header.Codec = batch.Gzip
	}
	return batch.Build(nil, header, list)
}

// checkNoForeignRegistry refuses a write while another registry runs. Its writes have no condition, so it
// could assign an id that Kalda has just assigned. One that starts between this check and the append goes
// unnoticed, but it reads the log to its end before it writes.
func (s *Store) checkNoForeignRegistry(ctx context.Context) error {
	members, err := s.foreignMembers(ctx)
	if errors.Is(err, peer.ErrClosed) {
		return subjects.StoreError.Errorf("the node is stopping")
	}
	if err != nil {
		return fmt.Errorf("looking for another registry in the group %s: %w", s.cfg.ForeignGroup, err)
	}
	if members > 0 {
		return subjects.NotPermitted.Errorf("Kalda's registry is read-only while another registry runs: the group %s has members",
			s.cfg.ForeignGroup)
	}
	return nil
}

func (s *Store) foreignMembers(ctx context.Context) (int, error) {
	_, p, err := s.partition()
	if err != nil {
		_, syncErr := s.Sync(ctx) // It waits for a leader, or says why there is none.
		return 0, errors.Join(syncErr, err)
	}
	if s.cfg.Image().Topic("__consumer_offsets") == nil { // There are no groups, and asking would create it.
		// The append must not be the first request on a connection that the leader has closed as idle.
		noTopics := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
		_, err := noTopics.RequestWith(ctx, s.writes.Broker(p.Leader))
		return 0, err
	}
	find := &kmsg.FindCoordinatorRequest{CoordinatorKey: s.cfg.ForeignGroup}
	found, err := find.RequestWith(ctx, s.writes.Broker(p.Leader))
	if err != nil {
		return 0, err
	}
	if err := explain(kerr.FromWire(found.ErrorCode)); err != nil {
		return 0, err
	}
	describe := &kmsg.DescribeGroupsRequest{Groups: []string{s.cfg.ForeignGroup}}
	resp, err := describe.RequestWith(ctx, s.writes.Broker(meta.NodeID(found.NodeID)))
	if err != nil {
		return 0, err
	}
	if len(resp.Groups) != 1 {
		return 0, errMalformed
	}
	return len(resp.Groups[0].Members), explain(kerr.FromWire(resp.Groups[0].ErrorCode))
}
