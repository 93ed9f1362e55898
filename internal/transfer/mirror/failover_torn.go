package mirror

import (
	"context"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/cut"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/source"
)

// markerClockSkew is by how much the source's clocks may be behind the mirror's.
const markerClockSkew = 5 * time.Second

// reportTornTransactions names the producers with a transaction that is open in some copy, or that ended
// after the slowest copy had last caught up. Consumers may have read their commits, so those must stay.
// It returns the offset of each partition's first open transaction.
func (s *session) reportTornTransactions(
	ctx context.Context, topics []*topic,
) map[ident.TopicPartition]int64 {
	partitions := partitionsOf(topics)
	var names []ident.TopicPartition
	for _, p := range partitions {
		names = append(names, p.Partition)
	}
	producers, err := source.TransactionalProducers(ctx, s.to, names)
	if err != nil {
		s.noticef("The last transactions may be torn, and cannot be named: %v.", err)
	}
	wholeUntilMs := caughtUp(partitions).Add(-markerClockSkew).UnixMilli()
	doubts := cut.Doubts{}
	firstOpen := map[ident.TopicPartition]int64{}
	for _, p := range producers {
		first, found := firstOpen[p.Partition]
		if p.OpenFrom >= 0 && (!found || p.OpenFrom < first) {
			firstOpen[p.Partition] = p.OpenFrom
		}
		if p.OpenFrom >= 0 || p.LastMs >= wholeUntilMs {
			doubts.Add(p.ID-tags.ProducerIDShift, p.Partition, p.OpenFrom)
		}
	}
	for _, line := range cut.Describe(doubts.Sorted()) {
		s.noticef("In the copy, %s.", line)
	}
	return firstOpen
}

// reportSkippedWork names the topics that the groups' positions have not waited for.
func (s *session) reportSkippedWork(topics []*topic) {
	hasShareGroups := slices.ContainsFunc(topics, func(t *topic) bool {
		return len(s.journal.itemsOf(t.Name, mirrorlog.SectionShareOffsets)) > 0
	})
	if len(s.journal.positionsIn(topics)) == 0 && !hasShareGroups {
		return
	}
	var positionsAt time.Time
	for _, t := range topics {
		if t.groupsAt.After(positionsAt) {
			positionsAt = t.groupsAt
		}
	}
	for _, t := range topics {
		if positionsAt.Sub(caughtUp(t.partitions)) > maxAwaitedLag {
			s.noticef("%s is older than the groups' positions. Rewind the applications that wrote it, or they skip that work.", t.Name)
		}
	}
}
