package source

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
)

// maxRangeBytes is more than the batches of one Fetched take in a copy, unless the source has compacted them
// since. In that case a comparison accepts that the rest is missing.
const maxRangeBytes = 3 * mirror.MaxFetchBytes

// ReadRange reads the copy's side for mirror.CompareBatches. It returns the batches that overlap the offsets
// [from, to), up to about 24 MiB, and the log start. Those offsets must be committed.
func ReadRange(
	ctx context.Context, client *kgo.Client, p ident.TopicPartition, from, to int64,
) (batches []byte, logStart int64, err error) {
	err = retryBriefly(ctx, func() error {
		m, err := loadMetadata(ctx, client, []string{p.Topic})
		if err != nil {
			return err
		}
		l, err := m.leaderOf(p)
		if err != nil {
			return err
		}
		leader := client.Broker(int(l.id))
		q := query{name: p, leaderEpoch: l.epoch}
		logStart, err = broker{to: leader}.listOffsets(ctx, []query{q}, logStartOffset).get(p)
		if err != nil {
			return err
		}
		q.offset = max(from, logStart)
		batches, err = broker{leader, fetchNamesUntil}.readUntil(ctx, q, to)
		return err
	})
	if err != nil {
		return nil, 0, fmt.Errorf("read offsets %d to %d of %s: %w", from, to-1, p, err)
	}
	return batches, logStart, nil
}

func (b broker) readUntil(ctx context.Context, q query, to int64) (batches []byte, err error) {
	for q.offset < to && len(batches) < maxRangeBytes {
		got, err := b.readOnce(ctx, q)
		if err != nil {
			return nil, err
		}
		rest := got.Batches
		if len(rest) == 0 {
			return batches, cmp.Or(got.err, got.Damage, b.checkNothingLeft(ctx, q, got.HighWatermark >= to))
		}
		for len(rest) > 0 {
			v := batch.View(rest)
			if int64(v.BaseOffset()) < to {
				batches = append(batches, rest[:v.Size()]...)
			}
			q.offset, rest = int64(v.LastOffset())+1, rest[v.Size():]
		}
	}
	return batches, nil
}

// readOnce fetches from one partition. It asks again if a quota has emptied the response.
func (b broker) readOnce(ctx context.Context, q query) (part, error) {
	for {
		req := newFetchRequest()
		req.MaxBytes, req.MaxWaitMillis = 1<<20, int32(fetchWait.Milliseconds())
		addToFetch(req, q)
		resp, err := req.RequestWith(ctx, b)
		if err != nil {
			return part{}, err
		}
		var r response
		r.decode(resp)
		if r.throttle > 0 && r.bytes == 0 {
			continue // franz-go pauses before the next request.
		}
		got, answered := r.partOf(claim{query: q})
		if !answered {
			return part{}, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errNotAnswered)
		}
		got.Batches = mirror.BatchesFrom(got.Batches, q.offset)
		return got, nil
	}
}

// checkNothingLeft returns an error unless an empty response means that compaction has removed the rest.
func (b broker) checkNothingLeft(ctx context.Context, q query, committed bool) error {
	localStart, err := broker{to: b.to}.listOffsets(ctx, []query{q}, localStartOffset).get(q.name)
	if err == nil && (!committed || localStart > q.offset) {
		return kerr.OffsetNotAvailable
	}
	return err
}
