package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	codes "github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/peer/request"
	"github.com/kalda/kalda/internal/transfer/source"
)

const (
	// journalBatchBytes ends a batch. With one more record of the largest size, it still fits into a segment.
	journalBatchBytes = 256 << 10
	brokerTimeoutMs   = 10_000
)

var errOddResponse = errors.New("the response does not match the request")

// journalLayout says where the journal is.
type journalLayout struct {
	id      [16]byte
	leaders [mirrorlog.Partitions]*kgo.Broker
}

// errorFor names the topic, because the operator has not chosen it.
func (j *journal) errorFor(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err == nil {
		return nil
	}
	if text := nullable.ValueOr(message, ""); text != "" {
		err = fmt.Errorf("%w %s", err, text)
	}
	return fmt.Errorf("the topic %s: %w", j.topic, err)
}

func (j *journal) locate(ctx context.Context) (journalLayout, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := request.Metadata(j.topic).RequestWith(ctx, j.client)
	if err != nil || len(resp.Topics) != 1 {
		return journalLayout{}, cmp.Or(err, errOddResponse)
	}
	t := resp.Topics[0]
	layout := journalLayout{id: t.TopicID}
	if err := j.errorFor(t.ErrorCode, nil); err != nil {
		return layout, err
	}
	if len(t.Partitions) < mirrorlog.Partitions {
		return layout, fmt.Errorf("the topic %s is %w: no mirror has created it, so delete it", j.topic, errBadJournal)
	}
	for _, p := range t.Partitions {
		if p.Partition >= 0 && p.Partition < mirrorlog.Partitions && p.Leader >= 0 {
			layout.leaders[p.Partition] = j.client.Broker(int(p.Leader))
		}
	}
	if slices.Contains(layout.leaders[:], nil) {
		return layout, j.errorFor(kerr.LeaderNotAvailable.Code, nil)
	}
	return layout, nil
}

// create creates the topic unless it exists.
func (j *journal) create(ctx context.Context) error {
	if _, err := j.locate(ctx); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	cluster, err := request.AllBrokers().RequestWith(ctx, j.client)
	if err != nil {
		return err
	}
	t := kmsg.CreateTopicsRequestTopic{
		Topic: j.topic, NumPartitions: mirrorlog.Partitions,
		ReplicationFactor: int16(min(len(cluster.Brokers), mirrorlog.Replicas)),
	}
	// Small segments keep the part that is not yet compacted small, which every start reads.
	for _, setting := range [][2]string{
		{"cleanup.policy", "compact"},
		{"segment.bytes", "1048576"},
		{"max.message.bytes", "1048576"},
		{"min.compaction.lag.ms", "0"},
		{"message.timestamp.type", "LogAppendTime"},
	} {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: setting[0], Value: &setting[1]})
	}
	req := &kmsg.CreateTopicsRequest{TimeoutMillis: brokerTimeoutMs, Topics: []kmsg.CreateTopicsRequestTopic{t}}
	resp, err := req.RequestWith(ctx, j.client)
	if err != nil || len(resp.Topics) != 1 {
		return cmp.Or(err, errOddResponse)
	}
	if answer := resp.Topics[0]; answer.ErrorCode != kerr.TopicAlreadyExists.Code {
		return j.errorFor(answer.ErrorCode, answer.ErrorMessage)
	}
	return nil
}

// refresh reads all that was committed before the call. A missing topic counts as empty.
func (j *journal) refresh(ctx context.Context) error {
	select {
	case j.reading <- struct{}{}:
		defer func() { <-j.reading }()
	case <-ctx.Done():
		return ctx.Err()
	}
	layout, err := j.locate(ctx)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil
	}
	if err != nil {
		return err
	}
	partitions := []ident.TopicPartition{
		{Topic: j.topic, Partition: mirrorlog.StatusPartition},
		{Topic: j.topic, Partition: mirrorlog.CheckpointPartition},
	}
	ends, err := source.Offsets(ctx, j.client, partitions)
	if err != nil {
		return err
	}
	if layout.id != j.topicID {
		j.topicID = layout.id
		clear(j.next[:])
	}
	for _, p := range partitions {
		next := &j.next[p.Partition]
		if *next < ends[p].LogStart || *next > ends[p].HighWatermark {
			*next = ends[p].LogStart
		}
		for *next < ends[p].HighWatermark {
			if err := j.readMore(ctx, layout, p.Partition); err != nil {
				return err
			}
		}
	}
	return nil
}

// readMore applies the records of one fetch.
func (j *journal) readMore(ctx context.Context, layout journalLayout, partition int32) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	leader := request.Leader(layout.leaders[partition], j.topic, partition)
	leader.TopicID = layout.id
	next, err := leader.Read(ctx, batch.Offset(j.next[partition]), func(_ batch.Offset, r *batch.Record) error {
		return j.apply(partition, r)
	})
	j.next[partition] = int64(next)
	if code, ok := errors.AsType[codes.Code](err); ok {
		return j.errorFor(int16(code), nil)
	}
	return err
}

// write appends records in their order, and returns once they are committed. The lookups show them after the
// next refresh.
func (j *journal) write(ctx context.Context, partition int32, records []batch.Record) error {
	if len(records) == 0 {
		return nil
	}
	layout, err := j.locate(ctx)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return cmp.Or(j.create(ctx), err) // The caller tries again.
	}
	for err == nil && len(records) > 0 {
		count := 0
		for size := 0; count < len(records) && size < journalBatchBytes; count++ {
			records[count].OffsetDelta = int32(count)
			size += batch.MaxRecordsSize(records[count : count+1])
		}
		err = j.produce(ctx, layout, partition, records[:count])
		records = records[count:]
	}
	return err
}

func (j *journal) produce(ctx context.Context, l journalLayout, partition int32, records []batch.Record,
) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	built, err := batch.Build(nil, batch.MetaWithoutProducer(0, -1, time.Now().UnixMilli()), records)
	if err != nil {
		return err
	}
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: brokerTimeoutMs, Topics: []kmsg.ProduceRequestTopic{{
		Topic: j.topic, TopicID: l.id,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: built}},
	}}}
	resp, err := req.RequestWith(ctx, l.leaders[partition])
	if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return cmp.Or(err, errOddResponse)
	}
	answer := resp.Topics[0].Partitions[0]
	return j.errorFor(answer.ErrorCode, answer.ErrorMessage)
}
