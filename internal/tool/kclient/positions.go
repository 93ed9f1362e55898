package kclient

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/ident"
)

// unknownOffset is the position in a partition whose leader has not answered since it was assigned.
const unknownOffset = -1

// positions holds the next offset to consume in each assigned partition.
type positions struct {
	mu   sync.Mutex
	next map[ident.TopicPartition]kgo.EpochOffset
}

func (p *positions) set(tp ident.TopicPartition, at kgo.EpochOffset) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next == nil {
		p.next = make(map[ident.TopicPartition]kgo.EpochOffset)
	}
	p.next[tp] = at
}

// advance moves the position in rec's partition to the offset after rec.
func (p *positions) advance(rec *kgo.Record) {
	p.set(ident.TopicPartition{Topic: rec.Topic, Partition: rec.Partition},
		kgo.EpochOffset{Epoch: rec.LeaderEpoch, Offset: rec.Offset + 1})
}

func (p *positions) nextOffsetFor(rec *kgo.Record) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.next[ident.TopicPartition{Topic: rec.Topic, Partition: rec.Partition}].Offset
}

// rewind moves the partition's position back to rec, unless the position is already at or before rec.
func (p *positions) rewind(rec *kgo.Record) {
	if rec.Offset < p.nextOffsetFor(rec) {
		tp := ident.TopicPartition{Topic: rec.Topic, Partition: rec.Partition}
		p.set(tp, kgo.EpochOffset{Epoch: -1, Offset: rec.Offset})
	}
}

// skipMarker advances the position past rec if rec is a transaction marker at that position.
func (p *positions) skipMarker(rec *kgo.Record) {
	if rec.Attrs.IsControl() && rec.Offset == p.nextOffsetFor(rec) {
		p.advance(rec)
	}
}

func (p *positions) removeIf(match func(ident.TopicPartition) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.next, func(tp ident.TopicPartition, _ kgo.EpochOffset) bool { return match(tp) })
}

func (p *positions) remove(partitions map[string][]int32) {
	p.removeIf(func(tp ident.TopicPartition) bool { return slices.Contains(partitions[tp.Topic], tp.Partition) })
}

func (p *positions) removeTopic(topic string) {
	p.removeIf(func(tp ident.TopicPartition) bool { return tp.Topic == topic })
}

func (p *positions) clear() { p.removeIf(func(ident.TopicPartition) bool { return true }) }

func (p *positions) snapshot() map[string]map[int32]kgo.EpochOffset {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := make(map[string]map[int32]kgo.EpochOffset)
	for tp, at := range p.next {
		if at.Offset == unknownOffset {
			continue
		}
		if all[tp.Topic] == nil {
			all[tp.Topic] = make(map[int32]kgo.EpochOffset)
		}
		all[tp.Topic][tp.Partition] = at
	}
	return all
}

// unknown returns the partitions whose position is unknownOffset.
func (p *positions) unknown() TopicPartitions {
	p.mu.Lock()
	defer p.mu.Unlock()
	found := TopicPartitions{}
	for tp, at := range p.next {
		if at.Offset == unknownOffset {
			found[tp.Topic] = append(found[tp.Topic], tp.Partition)
		}
	}
	return found
}

// setIfUnknown sets a position, unless the partition has returned a record or was revoked in the meantime.
func (p *positions) setIfUnknown(tp ident.TopicPartition, offset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next[tp].Offset == unknownOffset {
		p.next[tp] = kgo.EpochOffset{Epoch: -1, Offset: offset}
	}
}

// startOffsets holds the offsets at which consumption starts, by topic and partition.
type startOffsets = map[string]map[int32]kgo.Offset

// The timestamps that ListOffsets takes for the two ends of a log.
const (
	LatestTimestamp   = -1
	EarliestTimestamp = -2
)

// initPositions records the starting positions of newly assigned partitions. With auto-commit, it applies
// auto.offset.reset to a partition whose committed offset is missing or out of range. franz-go would apply
// that policy too, but does not expose the resulting offset, which auto-commit needs.
func (r *Reader) initPositions(ctx context.Context, offsets startOffsets) (startOffsets, error) {
	<-r.clientReady
	policy := r.settings.values["auto.offset.reset"]
	var starts, ends, resets map[ident.TopicPartition]int64
	if r.autoCommit && policy != "none" {
		assigned := TopicPartitions{}
		for topic, partitions := range offsets {
			assigned[topic] = slices.Collect(maps.Keys(partitions))
		}
		var lists sync.WaitGroup
		lists.Go(func() { starts = r.listOffsets(ctx, assigned, EarliestTimestamp, false) })
		lists.Go(func() { ends = r.listOffsets(ctx, assigned, LatestTimestamp, false) })
		resets = r.listResetOffsets(ctx, assigned, policy)
		lists.Wait()
	}
	for topic, partitions := range offsets {
		for partition, offset := range partitions {
			tp, at := ident.TopicPartition{Topic: topic, Partition: partition}, offset.EpochOffset()
			// For a partition without a committed offset, franz-go passes the configured reset offset.
			committed := offset != r.settings.resetOffset()
			end, endKnown := ends[tp]
			reset, resetKnown := resets[tp]
			switch {
			case committed && at.Offset >= starts[tp] && (!endKnown || at.Offset <= end):
				r.positions.set(tp, at)
			case resetKnown:
				partitions[partition] = kgo.NewOffset().At(reset)
				r.positions.set(tp, kgo.EpochOffset{Epoch: -1, Offset: reset})
			case policy == "none":
				// franz-go would silently choose a start offset. With this out-of-range offset the first fetch fails
				// instead.
				partitions[partition] = kgo.NoResetOffset().At(math.MaxInt64)
			case r.autoCommit:
				r.positions.set(tp, kgo.EpochOffset{Epoch: -1, Offset: unknownOffset})
			}
		}
	}
	return offsets, nil
}

// retryUnknownPositions calls resolveUnknownPositions until ctx ends, so that a partition has a position soon
// after its leader returns, and before the next commit.
func (r *Reader) retryUnknownPositions(ctx context.Context) {
	for clock.Sleep(ctx.Done(), retryDelay) {
		r.resolveUnknownPositions(ctx)
	}
}

// resolveUnknownPositions applies auto.offset.reset again. Without a position there is no commit, so the
// group's next consumer would apply it later, and could skip what is written until then.
func (r *Reader) resolveUnknownPositions(ctx context.Context) {
	if unknown := r.positions.unknown(); len(unknown) > 0 {
		for tp, offset := range r.listResetOffsets(ctx, unknown, r.settings.values["auto.offset.reset"]) {
			r.positions.setIfUnknown(tp, offset)
		}
	}
}

// listResetOffsets returns the offsets at which policy, a value of auto.offset.reset, would start the
// partitions.
func (r *Reader) listResetOffsets(ctx context.Context, partitionsByTopic TopicPartitions,
	policy string,
) map[ident.TopicPartition]int64 {
	if policy == "earliest" {
		return r.listOffsets(ctx, partitionsByTopic, EarliestTimestamp, false)
	}
	readCommitted := r.settings.values["isolation.level"] == "read_committed"
	offsets := r.listOffsets(ctx, partitionsByTopic, LatestTimestamp, readCommitted)
	age, byDuration := parseLookback(policy)
	if !byDuration {
		return offsets
	}
	recent := r.listOffsets(ctx, partitionsByTopic, max(time.Now().Add(-age).UnixMilli(), 0), readCommitted)
	for tp, offset := range recent {
		if end, ok := offsets[tp]; offset < 0 && ok { // no record is that recent
			recent[tp] = end
		} else if offset < 0 {
			delete(recent, tp)
		}
	}
	return recent
}

// listOffsets returns the offsets at a timestamp. It omits partitions whose leader does not answer within
// probeTimeout, so that an unresponsive leader does not hold up the other partitions.
func (r *Reader) listOffsets(
	ctx context.Context, partitionsByTopic TopicPartitions, timestamp int64, readCommitted bool,
) map[ident.TopicPartition]int64 {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var wanted []OffsetPartition
	for topic, partitions := range partitionsByTopic {
		for _, partition := range partitions {
			wanted = append(wanted, OffsetPartition{Topic: topic, Partition: partition})
		}
	}
	req := ListOffsetsRequest(wanted, timestamp)
	if readCommitted {
		req.IsolationLevel = 1 // READ_COMMITTED
	}
	offsets := make(map[ident.TopicPartition]int64)
	for _, shard := range r.Client.RequestSharded(ctx, req) {
		resp, ok := shard.Resp.(*kmsg.ListOffsetsResponse)
		if !ok {
			continue
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					offsets[ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.Offset
				}
			}
		}
	}
	return offsets
}
