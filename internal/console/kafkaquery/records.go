package kafkaquery

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
)

// The bounds of one call of ReadRecords. A broker sends the first batch whole, up to maxResponse.
const (
	fetchBytes      = 1 << 20
	maxFetches      = 32
	maxDecompressed = 16 << 20
)

// Record is a record or a transaction marker, or stands for a batch that cannot be decoded.
type Record struct {
	batch.Record
	Offset, Timestamp      int64
	Transactional, Control bool
	Err                    error
}

// ReadRecords calls visit for the records from an offset up to the high watermark, as a read_uncommitted
// consumer gets them, until visit returns false. A record is valid only during the call. next is the offset
// to continue at.
func (c *Cluster) ReadRecords(
	ctx context.Context, p Partition, from int64, visit func(*Record) bool,
) (next int64, err error) {
	r := recordReader{next: from, visit: visit, codec: &batch.Decompressor{MaxBytes: maxDecompressed}}
	for range maxFetches {
		data, err := c.fetch(ctx, p, r.next)
		if err != nil || len(data) == 0 {
			return r.next, err
		}
		if err := r.readBatches(data); err != nil || r.stopped {
			return r.next, err
		}
	}
	return r.next, nil
}

func (c *Cluster) fetch(ctx context.Context, p Partition, offset int64) ([]byte, error) {
	ask := kmsg.NewFetchRequestTopicPartition()
	ask.Partition, ask.FetchOffset, ask.PartitionMaxBytes = p.Index, offset, fetchBytes
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: p.Topic, Partitions: []kmsg.FetchRequestTopicPartition{ask}}}
	resp, err := req.RequestWith(ctx, c.broker(c.leaderOf(p)))
	switch {
	case err != nil:
		return nil, err
	case resp.ErrorCode != 0:
		return nil, codeError(resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return nil, errNoPartition
	}
	answer := &resp.Topics[0].Partitions[0]
	return answer.RecordBatches, codeError(answer.ErrorCode)
}

type recordReader struct {
	next    int64
	visit   func(*Record) bool
	codec   *batch.Decompressor
	stopped bool
}

func (r *recordReader) readBatches(data []byte) error {
	for len(data) > 0 && !r.stopped {
		entry, rest, err := batch.NextEntry(data)
		if errors.Is(err, batch.ErrShort) { // A response may end in the middle of a batch.
			return nil
		}
		var v batch.View
		if err == nil {
			v, err = batch.Upconvert(entry, r.codec)
		}
		if err != nil {
			return fmt.Errorf("offset %d: %w", r.next, err)
		}
		if err = r.readBatch(v); errors.Is(err, batch.ErrTooBig) {
			err = fmt.Errorf("it decompresses to more than %d MiB", maxDecompressed>>20)
		}
		if err != nil {
			err = fmt.Errorf("the batch up to offset %d is not shown: %w", v.LastOffset(), err)
			r.stopped = !r.visit(&Record{Offset: r.next, Timestamp: v.MaxTimestamp(), Err: err})
		}
		if err != nil || !r.stopped {
			r.next = max(r.next, int64(v.LastOffset())+1)
		}
		data = rest
	}
	return nil
}

func (r *recordReader) readBatch(v batch.View) error {
	if err := batch.Verify(v); err != nil {
		return err
	}
	records, err := v.Records(r.codec)
	if err != nil {
		return err
	}
	defer records.Close()
	rec := Record{Transactional: v.Transactional(), Control: v.Control()}
	for !r.stopped && records.Next(&rec.Record) {
		rec.Offset = int64(v.BaseOffset()) + int64(rec.OffsetDelta)
		if rec.Timestamp = v.BaseTimestamp() + rec.TimestampDelta; v.LogAppendTime() {
			rec.Timestamp = v.MaxTimestamp()
		}
		if rec.Offset >= r.next {
			r.next, r.stopped = rec.Offset+1, !r.visit(&rec)
		}
	}
	return records.Err()
}
