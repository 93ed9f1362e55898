package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/tags"
)

// offsetKind selects what ListOffsets returns.
type offsetKind struct {
	timestamp int64
	isolation int8
	purgedEnd bool // Also ask for tags.PurgedEnd.
}

var (
	logStartOffset      = offsetKind{timestamp: -2}
	highWatermarkOffset = offsetKind{timestamp: -1}
	lastStableOffset    = offsetKind{timestamp: -1, isolation: 1}
	localStartOffset    = offsetKind{timestamp: -4} // KIP-405

	logStartAndPurgedEnd = offsetKind{timestamp: -2, purgedEnd: true}
)

// localStartSince is the first version of ListOffsets that knows localStartOffset.
const localStartSince = 8

var errNotAnswered = errors.New("the response leaves it out")

// query is a partition in a request to its leader.
type query struct {
	name        ident.TopicPartition
	topicID     mirror.TopicID
	leaderEpoch int32
	lastEpoch   int32 // of the last copied batch, or -1
	offset      int64
}

// offsetAnswers holds an offset or an error for each partition of a request.
type offsetAnswers struct {
	err        error
	version    int16
	partitions map[ident.TopicPartition]offsetAnswer
	purgedEnds map[ident.TopicPartition]*int64
}

type offsetAnswer struct {
	offset int64
	code   int16
}

func (a offsetAnswers) get(p ident.TopicPartition) (int64, error) {
	answer, ok := a.partitions[p]
	if !ok {
		return -1, cmp.Or(a.err, errNotAnswered)
	}
	return answer.offset, kerr.ErrorForCode(answer.code)
}

func byTopic(queries []query) map[string][]query {
	topics := map[string][]query{}
	for _, q := range queries {
		topics[q.name.Topic] = append(topics[q.name.Topic], q)
	}
	return topics
}

func (b broker) listOffsets(ctx context.Context, queries []query, kind offsetKind) offsetAnswers {
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = kind.isolation
	for name, partitions := range byTopic(queries) {
		topic := kmsg.ListOffsetsRequestTopic{Topic: name}
		for _, q := range partitions {
			asked := kmsg.ListOffsetsRequestTopicPartition{
				Partition: q.name.Partition, CurrentLeaderEpoch: q.leaderEpoch, Timestamp: kind.timestamp,
			}
			if kind.purgedEnd {
				tags.Set(&asked.UnknownTags, tags.PurgedEnd, nil)
			}
			topic.Partitions = append(topic.Partitions, asked)
		}
		req.Topics = append(req.Topics, topic)
	}
	resp, err := req.RequestWith(ctx, b)
	if err != nil {
		return offsetAnswers{err: err}
	}
	answers := map[ident.TopicPartition]offsetAnswer{}
	purgedEnds := map[ident.TopicPartition]*int64{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			name := ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			answers[name] = offsetAnswer{p.Offset, p.ErrorCode}
			if values, _ := tags.Get(&p.UnknownTags, tags.PurgedEnd); len(values) > 0 {
				purgedEnds[name] = &values[0]
			}
		}
	}
	return offsetAnswers{version: resp.Version, partitions: answers, purgedEnds: purgedEnds}
}

// epochEnds asks where an epoch of each partition ends. The leader's own epoch ends at the end of its log.
func (b broker) epochEnds(ctx context.Context, queries []query, epoch func(query) int32) offsetAnswers {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = -1
	answers := map[ident.TopicPartition]offsetAnswer{}
	for name, partitions := range byTopic(queries) {
		topic := kmsg.OffsetForLeaderEpochRequestTopic{Topic: name}
		for _, q := range partitions {
			if epoch(q) < 0 {
				answers[q.name] = offsetAnswer{offset: -1}
				continue
			}
			topic.Partitions = append(topic.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{
				Partition: q.name.Partition, CurrentLeaderEpoch: q.leaderEpoch, LeaderEpoch: epoch(q),
			})
		}
		if len(topic.Partitions) > 0 {
			req.Topics = append(req.Topics, topic)
		}
	}
	if len(req.Topics) == 0 {
		return offsetAnswers{partitions: answers}
	}
	resp, err := req.RequestWith(ctx, b)
	if err != nil {
		return offsetAnswers{err: err}
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			tp := ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			answers[tp] = offsetAnswer{p.EndOffset, p.ErrorCode}
		}
	}
	return offsetAnswers{partitions: answers}
}

// bounds asks a leader for the bounds of its logs in one round trip, and returns a look-up of the answers.
func (b broker) bounds(
	ctx context.Context, queries []query) func(ident.TopicPartition,
) (mirror.Bounds, error) {
	var starts, watermarks, ends, epochEnds offsetAnswers
	var wg sync.WaitGroup
	wg.Go(func() { starts = b.listOffsets(ctx, queries, logStartOffset) })
	wg.Go(func() { watermarks = b.listOffsets(ctx, queries, highWatermarkOffset) })
	wg.Go(func() { ends = b.epochEnds(ctx, queries, func(q query) int32 { return q.leaderEpoch }) })
	wg.Go(func() { epochEnds = b.epochEnds(ctx, queries, func(q query) int32 { return q.lastEpoch }) })
	wg.Wait()
	return func(p ident.TopicPartition) (mirror.Bounds, error) {
		start, startErr := starts.get(p)
		epochEnd, epochErr := epochEnds.get(p)
		end, endErr := ends.get(p)
		if endErr == nil && end < 0 {
			// A log in an old format has no epochs. Its leader refuses to list a high watermark that lags (KIP-207).
			end, endErr = watermarks.get(p)
		}
		return mirror.Bounds{LogStart: start, LogEnd: end, EpochEnd: epochEnd}, cmp.Or(startErr, epochErr, endErr)
	}
}

// Offsets returns the bounds of partitions. Beside an error, it returns those that succeeded.
func Offsets(
	ctx context.Context, client *kgo.Client, partitions []ident.TopicPartition,
) (map[ident.TopicPartition]mirror.Offsets, error) {
	all := make(map[ident.TopicPartition]mirror.Offsets, len(partitions))
	missing := slices.Clone(partitions)
	err := retryBriefly(ctx, func() error {
		missing = slices.DeleteFunc(missing, func(p ident.TopicPartition) bool {
			_, done := all[p]
			return done
		})
		if len(missing) == 0 {
			return nil
		}
		return addOffsets(ctx, client, missing, all)
	})
	return all, err
}

func addOffsets(
	ctx context.Context, client *kgo.Client, wanted []ident.TopicPartition,
	all map[ident.TopicPartition]mirror.Offsets,
) (failure error) {
	var topics []string
	for _, p := range wanted {
		topics = append(topics, p.Topic)
	}
	m, err := loadMetadata(ctx, client, topics)
	if err != nil {
		return err
	}
	byLeader := map[int32][]query{}
	for _, p := range wanted {
		l, err := m.leaderOf(p)
		if err != nil {
			failure = fmt.Errorf("find the leader of %s: %w", p, err)
			continue
		}
		byLeader[l.id] = append(byLeader[l.id], query{name: p, leaderEpoch: l.epoch})
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for id, queries := range byLeader {
		wg.Go(func() {
			// All three only grow, so asking in this order keeps them in this order.
			b := broker{to: client.Broker(int(id))}
			var answers [3]offsetAnswers
			for i, kind := range []offsetKind{logStartOffset, lastStableOffset, highWatermarkOffset} {
				answers[i] = b.listOffsets(ctx, queries, kind)
				if answers[i].err != nil {
					break
				}
			}
			mu.Lock()
			defer mu.Unlock()
			for _, q := range queries {
				start, startErr := answers[0].get(q.name)
				stable, stableErr := answers[1].get(q.name)
				end, endErr := answers[2].get(q.name)
				if err := cmp.Or(startErr, stableErr, endErr); err != nil {
					failure = fmt.Errorf("list the offsets of %s on broker %d: %w", q.name, id, err)
					continue
				}
				all[q.name] = mirror.Offsets{LogStart: start, LastStable: stable, HighWatermark: end}
			}
		})
	}
	wg.Wait()
	return failure
}
