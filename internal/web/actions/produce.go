package actions

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// ByKey leaves the choice of the partition to Produce.
const ByKey = -1

// maxHeaders bounds the headers of a record that is resent, which take far more memory once unpacked.
const maxHeaders = 10_000

// Position is where a record is.
type Position struct {
	ident.TopicPartition
	Offset int64
}

// Produce appends one record with the current time, and waits for all in-sync replicas.
func Produce(
	ctx context.Context, c *kafkaquery.Cluster, t *meta.Topic, partition int32, rec batch.Record,
) (at Position, err error) {
	if partition == ByKey && len(t.Partitions) > 0 {
		partition = partitionFor(t, rec.Key)
	}
	if t.Partition(partition) == nil {
		return at, invalid("The partition must be a number from 0 to %d.", len(t.Partitions)-1)
	}
	at.TopicPartition = ident.TopicPartition{Topic: t.Name, Partition: partition}
	header := batch.MetaWithoutProducer(0, -1, time.Now().UnixMilli())
	// A record that is resent may have fitted the topic's limit only because its producer compressed it.
	for _, header.Codec = range []batch.Codec{batch.None, batch.Gzip} {
		var data []byte
		data, err = batch.Build(nil, header, []batch.Record{rec})
		if err == nil {
			at.Offset, err = produceBatch(ctx, c, t, partition, data)
		}
		if !errors.Is(err, kerr.MessageTooLarge) {
			break
		}
	}
	return at, err
}

func produceBatch(
	ctx context.Context, c *kafkaquery.Cluster, t *meta.Topic, partition int32, data []byte,
) (offset int64, err error) {
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: brokerTimeoutMs, Topics: []kmsg.ProduceRequestTopic{{
		Topic: t.Name, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: data}},
	}}}
	resp, err := c.Write(ctx, t.Partition(partition).Leader, req)
	if err != nil {
		return 0, err
	}
	topics := resp.(*kmsg.ProduceResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return 0, errNoAnswer
	}
	answer := topics[0].Partitions[0]
	if len(answer.ErrorRecords) > 0 {
		answer.ErrorMessage = answer.ErrorRecords[0].ErrorMessage
	}
	return answer.BaseOffset, resultOf(answer.ErrorCode, answer.ErrorMessage)
}

// Copy returns the exact key, value and headers of a stored record, for Produce. Every consumer gets the
// copy. So if the original is withheld from some, the user must have accepted its present outcome.
func Copy(
	ctx context.Context, c *kafkaquery.Cluster, at Position, accepted kafkaquery.Outcome,
) (copied batch.Record, err error) {
	refusal := conflict("Partition %d of %s has no record at offset %d.", at.Partition, at.Topic, at.Offset)
	_, err = c.ReadRecords(ctx, at.TopicPartition, at.Offset, func(rec *kafkaquery.Record) bool {
		switch {
		case rec.Err != nil:
			refusal = rec.Err
		case rec.Offset != at.Offset || rec.Control: // After compaction, a fetch brings the next record.
		case rec.Outcome.Withheld() && rec.Outcome != accepted:
			refusal = conflict("The record's transaction is %s. Nothing was sent. Confirm to resend it anyway.", rec.Outcome)
		case rec.Headers.Len() > maxHeaders:
			refusal = conflict("The record has more than %d headers.", maxHeaders)
		default:
			copied, refusal = cloneRecord(rec), nil
		}
		return false
	})
	if err != nil && !errors.Is(err, kerr.OffsetOutOfRange) {
		return copied, err
	}
	return copied, refusal
}

func cloneRecord(rec *kafkaquery.Record) batch.Record {
	clone := batch.Record{Key: bytes.Clone(rec.Key), Value: bytes.Clone(rec.Value)}
	for _, h := range rec.Headers.All() {
		clone.Headers = append(clone.Headers, batch.Header{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)})
	}
	return clone
}
