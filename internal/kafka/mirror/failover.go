package mirror

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/kafka/mirror/destination"
)

// Failover makes the mirrored topics writable as they are, and reports what they may lack. It needs no
// source, and leaves the groups where the mirror has put them. It can be repeated at any point.
func Failover(ctx context.Context, config Config) (Report, error) {
	s, err := openSession(config)
	if err != nil {
		return Report{}, err
	}
	defer s.close()
	v, err := s.loadStandby(ctx)
	if err != nil {
		return Report{}, err
	}
	s.glanceAtSource(ctx, v)
	topics := v.unreleased()
	if len(topics) == 0 {
		return s.reportStandby(v), s.awaitWritable(ctx, v.topics)
	}
	for _, t := range v.topics {
		if first := v.topics[0]; t.Setting.Source.Cluster != first.Setting.Source.Cluster {
			return Report{}, fmt.Errorf("%s and %s are copies from different clusters; select only the topics of the one that is gone",
				first.Name, t.Name)
		}
	}
	for _, t := range topics {
		if t.err != nil {
			s.noticef("%s: %v.", t.Name, t.err)
		}
		for _, p := range t.partitions {
			if p.stop != nil {
				s.noticef("%s was stopped earlier: %s.", p.Partition, p.stop.Message)
			}
		}
	}
	if err := s.prepareDestination(ctx); err != nil {
		return Report{}, err
	}
	copies, err := s.seal(ctx, topics)
	if err == nil {
		err = s.release(ctx, topics, copies, true)
	}
	if err != nil {
		return Report{}, fmt.Errorf("%w; run the command again to finish", err)
	}
	return s.reportStandby(v), nil
}

// sealedCopies describes partitions that no copier can change.
type sealedCopies map[mirror.Partition]destination.Result

// seal ends all copying into the topics.
func (s *session) seal(ctx context.Context, topics []*topic) (sealedCopies, error) {
	copies := sealedCopies{}
	return copies, s.retry(ctx, switchTopics, func() error {
		if err := s.writer.Seal(ctx, mirrorsOf(topics)); err != nil {
			return err
		}
		// A running mirror may have added partitions until now.
		current, err := s.destinationTopics(ctx)
		if err != nil {
			return err
		}
		for _, t := range topics {
			t.loadPartitions(s.journal, current[t.Name].Partitions)
		}
		partitions := partitionsOf(s.undecided(topics))
		for i, found := range s.writer.Probe(ctx, targetsOf(partitions)) {
			if found.Err != nil {
				return fmt.Errorf("%s: %w", partitions[i].Partition, found.Err)
			}
			copies[partitions[i].Partition] = found
		}
		return nil
	})
}

// undecided returns the topics whose promotion is not in the journal.
func (s *session) undecided(topics []*topic) []*topic {
	return slices.DeleteFunc(slices.Clone(topics), func(t *topic) bool {
		_, decided := s.journal.promotion(t.Mirror)
		return decided
	})
}

// release makes sealed topics writable. It records the decision first, because there is no way back once a
// marker has taken an offset of the source. The record also keeps mirrors away, and lets a repeated command
// give the same report.
func (s *session) release(ctx context.Context, topics []*topic, copies sealedCopies, failover bool) error {
	var decisions, checkpoints, statuses []batch.Record
	for _, t := range s.undecided(topics) {
		done := mirrorlog.Promotion{
			TopicID: t.ID, Cluster: t.Setting.Source.Cluster, Time: time.Now(), Failover: failover,
			CaughtUp: caughtUp(t.partitions), Groups: t.groupsAt,
		}
		for _, p := range t.partitions {
			done.Aborted += int32(copies[p.Partition].OpenTransactions)
			done.Ends = append(done.Ends, mirrorlog.Ends{Copy: copies[p.Partition].End, Source: p.sourceEnd})
		}
		key := mirror.Partition{Topic: t.Name}
		decisions = append(decisions, journalRecord(mirrorlog.KindPromotion, key, done.Encode()))
	}
	for _, t := range topics {
		statuses = append(statuses, batch.Record{Key: []byte(t.Name)})
		for _, p := range t.partitions {
			checkpoints = append(checkpoints, journalRecord(mirrorlog.KindCheckpoint, p.Partition, nil),
				journalRecord(mirrorlog.KindStop, p.Partition, nil))
		}
	}
	for name := range s.journal.positionsIn(topics) {
		checkpoints = append(checkpoints, positionRecord(name, nil))
	}
	for _, step := range []func() error{
		func() error { return s.journal.write(ctx, mirrorlog.CheckpointPartition, decisions) },
		func() error { return s.journal.write(ctx, mirrorlog.CheckpointPartition, checkpoints) },
		func() error { return s.journal.write(ctx, mirrorlog.StatusPartition, statuses) },
		func() error { return s.journal.refresh(ctx) },
		func() error {
			_, err := s.writer.AbortOpen(ctx, mirrorsOf(topics))
			return err
		},
	} {
		if err := s.retry(ctx, switchTopics, step); err != nil {
			return err
		}
	}
	return s.awaitWritable(ctx, topics)
}

// awaitWritable removes the topics' setting, if they still have it, and waits until every broker knows.
func (s *session) awaitWritable(ctx context.Context, topics []*topic) error {
	err := s.retry(ctx, switchTopics, func() error { return s.writer.Release(ctx, mirrorsOf(topics)) })
	if err != nil {
		return err
	}
	for _, t := range topics {
		t.state = StatePromoted
	}
	return nil
}
