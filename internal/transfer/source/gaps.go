package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
)

// This file gathers what a cursor needs to tell harmless gaps from missed tombstones.

// watchInterval is how often the reader looks at the settings of the topics in which it is behind.
const watchInterval = 2 * time.Second

func (r *Reader) watchSettings(ctx context.Context) {
	for clock.Sleep(ctx.Done(), watchInterval) {
		behind := map[string][]*partition{}
		r.mu.Lock()
		for name, p := range r.partitions {
			if !p.stopped && p.cursor.NeedsSettings() {
				behind[name.Topic] = append(behind[name.Topic], p)
			}
		}
		r.mu.Unlock()
		topics := slices.Sorted(maps.Keys(behind))
		// After a failure, the cursors notice that the looks have stopped.
		found, _ := Settings(ctx, r.client, topics, "cleanup.policy", "delete.retention.ms")
		r.mu.Lock()
		for topic, settings := range found {
			for _, p := range behind[topic] {
				p.cursor.OnSettings(mirror.RetentionOf(topic, settings), time.Now().UnixMilli())
			}
		}
		r.mu.Unlock()
	}
}

// askPurgedEnds asks the leader about the gaps in a response. An earlier answer would not cover them.
func (f *fetcher) askPurgedEnds(ctx context.Context, r *response, claims []claim) {
	if f.lacksPurgedEnds || r.bytes == 0 && r.localStarts == nil {
		return
	}
	var asked []claim
	for _, c := range claims {
		if got, _ := r.partOf(c); got.Exhaustive || mirror.HasGaps(got.Batches, c.offset) {
			asked = append(asked, c)
		}
	}
	f.reader.mu.Lock()
	asked = slices.DeleteFunc(asked, func(c claim) bool {
		return !c.owner.cursor.NeedsPurgedEnd(r.received.UnixMilli())
	})
	f.reader.mu.Unlock()
	if len(asked) == 0 {
		return
	}
	answers := broker{to: f.leader}.listOffsets(ctx, queriesOf(asked), logStartAndPurgedEnd)
	r.purgedEnds = answers.purgedEnds
	_, err := answers.get(asked[0].name)
	f.lacksPurgedEnds = err == nil && len(answers.purgedEnds) == 0
}

// OnAudited takes the result of a mirror.Audit that began when the copy had reached an offset. A stop reaches
// the sink after the batches that are on their way.
func (r *Reader) OnAudited(name ident.TopicPartition, offset int64, stop *mirror.Stop) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch p := r.partitions[name]; {
	case p == nil:
	case stop == nil:
		p.cursor.OnAudited(offset)
	default:
		p.failedAudit = stop
		p.detach()
		clock.Wake(r.wakeRouter)
	}
}

// Throttle counts bytes that were read beside the reader against its rate, and waits as that demands.
func (r *Reader) Throttle(ctx context.Context, bytes int, sent time.Time) {
	r.mu.Lock()
	hold := r.budget.OnFetched(bytes, sent, time.Now())
	r.mu.Unlock()
	clock.Sleep(ctx.Done(), hold)
}

// WholeLog returns a partition as a mirror.Log, which calls onRead after each fetch. A reading fails if the
// leader changes, since replicas compact independently.
func WholeLog(ctx context.Context, client *kgo.Client, p ident.TopicPartition,
	onRead func(bytes int, sent time.Time),
) mirror.Log {
	return func(use func(batch.View) bool) (bounds mirror.Offsets, err error) {
		m, err := loadMetadata(ctx, client, []string{p.Topic})
		if err != nil {
			return bounds, err
		}
		l, err := m.leaderOf(p)
		if err != nil {
			return bounds, err
		}
		b, q := broker{client.Broker(int(l.id)), fetchNamesUntil}, query{name: p, leaderEpoch: l.epoch}
		for {
			sent := time.Now()
			var got part
			err := retryBriefly(ctx, func() (err error) {
				got, err = b.readOn(ctx, q)
				return err
			})
			if err != nil {
				return bounds, fmt.Errorf("read %s from offset %d: %w", p, q.offset, err)
			}
			onRead(len(got.Batches), sent)
			bounds = mirror.Offsets{LogStart: got.LogStart, HighWatermark: got.HighWatermark}
			for v, rest, err := batch.Next(got.Batches); err == nil; v, rest, err = batch.Next(rest) {
				if !use(v) {
					return bounds, nil
				}
				q.offset = int64(v.LastOffset()) + 1
			}
			if len(got.Batches) == 0 || q.offset >= got.HighWatermark {
				return bounds, nil
			}
		}
	}
}

// readOn returns the batches from an offset or from the log start on, and none only if there are none.
func (b broker) readOn(ctx context.Context, q query) (part, error) {
	got, err := b.readOnce(ctx, q)
	if errors.Is(got.err, kerr.OffsetOutOfRange) {
		start, startErr := broker{to: b.to}.listOffsets(ctx, []query{q}, logStartOffset).get(q.name)
		if startErr != nil {
			return got, startErr
		}
		q.offset = max(q.offset, start)
		got, err = b.readOnce(ctx, q)
	}
	if err != nil || len(got.Batches) > 0 {
		return got, err
	}
	return got, cmp.Or(got.err, got.Damage, b.checkNothingLeft(ctx, q, true))
}
