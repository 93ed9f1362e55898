package source

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/ident"
)

// stateCommitting is the state of a transaction while its commit markers are written.
const stateCommitting = "PrepareCommit"

// Leaders asks partitions' leaders in a single round trip. Its requests fail once a leader has changed.
type Leaders struct {
	client   *kgo.Client
	metadata *metadata
}

// FindLeaders looks up the leaders of some topics' partitions.
func FindLeaders(ctx context.Context, client *kgo.Client, topics []string) (Leaders, error) {
	m, err := loadMetadata(ctx, client, topics)
	return Leaders{client, m}, err
}

// Partitions returns a topic's partitions, or none if it is absent or hidden.
func (l Leaders) Partitions(topic string) (partitions []ident.TopicPartition) {
	for _, p := range l.metadata.topics[topic].Partitions {
		partitions = append(partitions, ident.TopicPartition{Topic: topic, Partition: p.Partition})
	}
	return partitions
}

// Read returns the batches of the committed offsets [from, to), within the bound of ReadRange.
func (l Leaders) Read(ctx context.Context, p ident.TopicPartition, from, to int64) ([]byte, error) {
	leader, err := l.metadata.leaderOf(p)
	if err != nil {
		return nil, err
	}
	q := query{name: p, leaderEpoch: leader.epoch, offset: from}
	return broker{l.client.Broker(int(leader.id)), fetchNamesUntil}.readUntil(ctx, q, to)
}

// HighWatermarks returns the high watermarks of all the partitions, or an error.
func (l Leaders) HighWatermarks(ctx context.Context, partitions []ident.TopicPartition,
) (map[ident.TopicPartition]int64, error) {
	return l.listOffsets(ctx, partitions, highWatermarkOffset)
}

// LastStableOffsets returns the last stable offsets of all the partitions, or an error.
func (l Leaders) LastStableOffsets(ctx context.Context, partitions []ident.TopicPartition,
) (map[ident.TopicPartition]int64, error) {
	return l.listOffsets(ctx, partitions, lastStableOffset)
}

func (l Leaders) listOffsets(ctx context.Context, partitions []ident.TopicPartition, kind offsetKind,
) (offsets map[ident.TopicPartition]int64, failure error) {
	byLeader := map[int32][]query{}
	for _, p := range partitions {
		leader, err := l.metadata.leaderOf(p)
		if err != nil {
			return nil, fmt.Errorf("find the leader of %s: %w", p, err)
		}
		byLeader[leader.id] = append(byLeader[leader.id], query{name: p, leaderEpoch: leader.epoch})
	}
	offsets = make(map[ident.TopicPartition]int64, len(partitions))
	var mu sync.Mutex
	var wg sync.WaitGroup
	for id, queries := range byLeader {
		wg.Go(func() {
			answers := broker{to: l.client.Broker(int(id))}.listOffsets(ctx, queries, kind)
			mu.Lock()
			defer mu.Unlock()
			for _, q := range queries {
				offset, err := answers.get(q.name)
				if err != nil {
					failure = fmt.Errorf("list the offsets of %s on broker %d: %w", q.name, id, err)
				}
				offsets[q.name] = offset
			}
		})
	}
	wg.Wait()
	if failure != nil {
		return nil, failure
	}
	return offsets, nil
}

// Producer is what a partition knows of a transactional producer.
type Producer struct {
	Partition ident.TopicPartition
	ID        int64
	Epoch     int16
	LastMs    int64 // the timestamp of its last batch or marker
	OpenFrom  int64 // the first offset of its open transaction, or -1
}

// TransactionalProducers describes the producers of partitions, which takes Read on their topics. Beside an
// error, it returns what it could read.
func TransactionalProducers(ctx context.Context, client *kgo.Client, partitions []ident.TopicPartition,
) (producers []Producer, failure error) {
	if len(partitions) == 0 {
		return nil, nil
	}
	indexes := map[string][]int32{}
	for _, p := range partitions {
		indexes[p.Topic] = append(indexes[p.Topic], p.Partition)
	}
	req := kmsg.NewPtrDescribeProducersRequest()
	for topic, some := range indexes {
		req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: topic, Partitions: some})
	}
	resp, err := req.RequestWith(ctx, broker{to: client})
	if err != nil {
		return nil, fmt.Errorf("describe the producers: %w", err)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			name := ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				failure = fmt.Errorf("describe the producers of %s: %w", name, err)
			}
			for _, a := range p.ActiveProducers {
				if a.CurrentTxnStartOffset >= 0 || a.CoordinatorEpoch >= 0 {
					producers = append(producers, Producer{
						Partition: name, ID: a.ProducerID, Epoch: int16(a.ProducerEpoch),
						LastMs: a.LastTimestamp, OpenFrom: a.CurrentTxnStartOffset,
					})
				}
			}
		}
	}
	return producers, failure
}

// Committing says of each producer whether its coordinator is writing commit markers. It leaves out those
// that it cannot find, which takes Kafka 3.0 and Describe on their transactional ids.
func Committing(ctx context.Context, client *kgo.Client, producers []int64) map[int64]bool {
	if len(producers) == 0 {
		return nil
	}
	req := kmsg.NewPtrListTransactionsRequest()
	req.ProducerIDFilters = slices.Compact(slices.Sorted(slices.Values(producers)))
	return listCommitting(ctx, client, req)
}

// AwaitCommits waits until the commits that are under way have all their markers, as far as Committing can
// see them, or until ctx ends.
func AwaitCommits(ctx context.Context, client *kgo.Client) {
	req := kmsg.NewPtrListTransactionsRequest()
	req.StateFilters = []string{stateCommitting}
	awaited := slices.Collect(maps.Keys(listCommitting(ctx, client, req)))
	backoff := clock.Backoff{First: time.Millisecond, Max: minBackoff}
	for round := 1; len(awaited) > 0; round++ {
		if !clock.Sleep(ctx.Done(), backoff.Pause(round)) {
			return
		}
		answers := Committing(ctx, client, awaited)
		awaited = slices.DeleteFunc(awaited, func(producer int64) bool {
			isCommitting, found := answers[producer]
			return found && !isCommitting
		})
	}
}

func listCommitting(ctx context.Context, client *kgo.Client, req *kmsg.ListTransactionsRequest,
) map[int64]bool {
	ctx, cancel := context.WithTimeout(ctx, retryPeriod)
	defer cancel()
	committing := map[int64]bool{}
	for _, shard := range client.RequestSharded(ctx, req) {
		if shard.Err != nil {
			continue
		}
		for _, t := range shard.Resp.(*kmsg.ListTransactionsResponse).TransactionStates {
			// A deposed coordinator may answer too.
			committing[t.ProducerID] = committing[t.ProducerID] || t.TransactionState == stateCommitting
		}
	}
	return committing
}
