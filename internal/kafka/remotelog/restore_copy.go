package remotelog

import (
	"fmt"
	"math"

	"github.com/kalda/kalda/internal/core/tier"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/objectstore"
)

// restoreByCopying handles a source whose local log begins inside a remote segment whose end an unclean
// election has cut off. That segment's producer snapshot does not describe the source's log. So the replica
// restarts before the segment, and copies the segment's batches up to the source's local start. found is
// false if the remote tier does not have those batches.
func (t *Tier) restoreByCopying(
	r *replica, client replicaClient, source sourceBounds,
) (found bool, err error) {
	l, err := t.lineageOfSource(r, client, source)
	if l == nil {
		return false, err
	}
	whole, rest, ok := l.SinceLastWhole()
	if !ok {
		return false, nil
	}
	end := source.logStart
	if whole != nil {
		end, err = whole.End, t.restartAfter(r, client.LeaderEpoch, whole, source)
	} else {
		err = r.AsFollower(client.LeaderEpoch).RestartAfterRemote(source.localStart, end,
			&seglog.RemotePrefix{LogStart: end, Producers: batch.AppendProducers(nil, nil)})
	}
	appendBatch := func(ref batchRef, data []byte) error {
		// Remote records are committed. The source's real high watermark is not known, so the value given here must
		// not clear the replica's doubt (see replica.Doubt).
		fetched := partition.Fetched{Records: data, HighWatermark: math.MaxInt64, LogStart: source.logStart}
		// The append fails if the log was changed meanwhile.
		err := r.AsFollower(client.LeaderEpoch).AppendFetched(end, fetched)
		end = ref.Last + 1
		return err
	}
	for i := 0; i < len(rest) && err == nil; i++ {
		err = t.visitSpan(rest[i], appendBatch)
	}
	if err == nil && end < source.localStart {
		err = fmt.Errorf("the remote segments have no records from offset %d to %d", end, source.localStart-1)
	}
	return true, err
}

// lineageOfSource describes a source's log up to its local start, by the epochs of a segment that agrees with
// it that far. It returns nil if there is none.
func (t *Tier) lineageOfSource(r *replica, client replicaClient, source sourceBounds) (*tier.Lineage, error) {
	end := source.localStart
	segments, _ := t.catalogOf(r.id).segments(r.id)
	for s := range segments.Holding(end - 1) {
		if agrees, err := client.hasEpochUpTo(t.ctx, tier.EpochAt(s.Epochs, end-1), end); err != nil {
			return nil, err
		} else if !agrees {
			continue
		}
		prefix, err := t.readPrefix(&s.Segment, source.logStart)
		if err != nil {
			return nil, err
		}
		return &tier.Lineage{
			Segments: segments, Epochs: toEpochStarts(prefix.Epochs), LogStart: source.logStart, LocalStart: end,
			LogEnd: end,
		}, nil
	}
	return nil, nil //nolint:nilnil // There is none.
}

// visitSpan reads a span's batches from the store, bypassing the caches.
func (t *Tier) visitSpan(span tier.Span, fn func(batchRef, []byte) error) error {
	s := &span.Segment.Segment
	l, err := t.loadLayout(s, largeBlocks)
	if err != nil {
		return err
	}
	width := int(max(t.overlappingBytes()/max(tiering.BlockSize, 2*l.chunks.Size()), 1))
	end := min(l.firstBlock(span.To)+2, len(l.blocks)) // A block's first batch may begin before its offset.
	for first := l.firstBlock(span.From); first < end; first += width {
		blocks := make([]*block, min(width, end-first))
		n, loadErr := objectstore.Overlap(len(blocks), width, func(i int) (err error) {
			blocks[i], err = t.loadBlock(s, l, first+i)
			return err
		})
		for _, b := range blocks[:n] {
			done, damage := b.visit(span, func(ref batchRef, data []byte) bool {
				err = fn(ref, data)
				return err == nil
			})
			if damage != nil {
				return fmt.Errorf("%s: %w", s.Key(t.prefix), damage)
			} else if done {
				return err
			}
		}
		if loadErr != nil {
			return loadErr
		}
	}
	return nil
}
