package kafkaquery

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
)

// The bounds of one call of ReadRecords. A broker sends the first batch whole, up to maxResponse.
const (
	fetchBytes      = 1 << 20
	maxFetches      = 32
	maxDecompressed = 16 << 20
)

// Record is a record or a transaction marker, or stands for a batch that cannot be decoded.
type Record struct {
	Key, Value             []byte // nil is null
	Headers                batch.PackedHeaders
	Offset, Timestamp      int64
	ProducerID             int64
	Transactional, Control bool
	Outcome                Outcome
	Err                    error
}

// ReadRecords calls visit for the records from an offset up to the high watermark, as a read_uncommitted
// consumer gets them, until visit returns false. A record is valid only during the call. next is the offset
// to continue at.
func (c *Cluster) ReadRecords(
	ctx context.Context, p ident.TopicPartition, from int64, visit func(*Record) bool,
) (next int64, err error) {
	codec := &batch.Decompressor{MaxBytes: maxDecompressed, Gate: c.pool.gate}
	r := recordReader{next: from, end: math.MaxInt64, visit: visit, codec: codec}
	for range maxFetches {
		f, err := c.awaitRemote(p, r.next, func() (fetched, error) {
			return fetchWithOutcomes(ctx, c.broker(c.leaderOf(p)), newFetch(p, r.next, fetchBytes))
		})
		if err != nil {
			return r.next, err
		}
		if len(f.batches) == 0 { // Compaction may have removed the last records.
			return max(r.next, f.highWatermark), nil
		}
		if err := r.readBatches(ctx, f); err != nil || r.stopped {
			return r.next, err
		}
	}
	return r.next, nil
}

// remoteAttempts bounds the fetches that wait for remote storage, each for remote.fetch.max.wait.ms.
const remoteAttempts = 10

var (
	errRemoteSlow    = errors.New("remote storage has not answered in time")
	errNoRecordsSent = errors.New("the broker has sent no records; remote storage may be slow")
)

// awaitRemote repeats a fetch of a tiered topic that brings no records although there are some. For other
// topics such an answer means that compaction has removed them.
func (c *Cluster) awaitRemote(
	p ident.TopicPartition, offset int64, fetch func() (fetched, error),
) (fetched, error) {
	for range remoteAttempts {
		f, err := fetch()
		switch {
		case err != nil || len(f.batches) > 0 || offset >= f.highWatermark:
			return f, err
		case c.client != nil: // Its image does not tell which topics are tiered.
			return fetched{}, errNoRecordsSent
		case !config.IsTiered(c.Image().Config(meta.ConfigTopic, p.Topic)):
			return f, nil
		}
	}
	return fetched{}, errRemoteSlow
}

func newFetch(p ident.TopicPartition, offset int64, maxBytes int32) *kmsg.FetchRequest {
	ask := kmsg.NewFetchRequestTopicPartition()
	ask.Partition, ask.FetchOffset, ask.PartitionMaxBytes = p.Partition, offset, maxBytes
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: p.Topic, Partitions: []kmsg.FetchRequestTopicPartition{ask}}}
	return req
}

// fetched is the answer to a fetch from one partition.
type fetched struct {
	batches       []byte
	highWatermark int64
	lastStable    int64
	outcomes      outcomes
}

// fetchFrom sends a fetch. It repeats one that was throttled, for which the connection first waits.
func fetchFrom(ctx context.Context, broker kmsg.Requestor, req *kmsg.FetchRequest) (fetched, error) {
	for {
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return fetched{}, err
		}
		// A throttle time below one millisecond arrives as 0, so only the missing topic shows it.
		if resp.ErrorCode != 0 || len(resp.Topics) > 0 {
			return fetchedFrom(resp)
		}
	}
}

func fetchedFrom(resp *kmsg.FetchResponse) (f fetched, err error) {
	switch {
	case resp.ErrorCode != 0:
		return f, kerr.FromWire(resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return f, errNoPartition
	}
	answer := &resp.Topics[0].Partitions[0]
	f.batches, f.highWatermark = answer.RecordBatches, answer.HighWatermark
	f.lastStable, f.outcomes.aborted = answer.LastStableOffset, abortedIn(answer)
	return f, kerr.FromWire(answer.ErrorCode)
}

// recordReader visits the records from next up to, but without, end.
type recordReader struct {
	next, end int64
	// rewindTo, if not nil, lets the reader begin at the start of its first batch, but not below this offset.
	// Then the window before this one need not fetch that batch again.
	rewindTo *int64
	visit    func(*Record) bool
	codec    *batch.Decompressor

	record  Record // reused
	bytes   int64  // of the batches that were read
	stopped bool   // by visit
}

func (r *recordReader) readBatches(ctx context.Context, f fetched) error {
	data := f.batches
	for len(data) > 0 && !r.stopped && r.next < r.end {
		if err := ctx.Err(); err != nil { // One fetch may decompress to gigabytes.
			return err
		}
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
		if r.rewindTo != nil {
			r.next, r.rewindTo = max(*r.rewindTo, min(r.next, int64(v.BaseOffset()))), nil
		}
		if int64(v.BaseOffset()) >= r.end {
			r.next = r.end
			return nil
		}
		r.bytes += int64(len(entry))
		r.record.Outcome = ""
		if v.Transactional() {
			r.record.Outcome = f.outcomes.next(v.ProducerID(), int64(v.BaseOffset()), v.Control())
		}
		if err = r.readBatch(v); errors.Is(err, batch.ErrTooBig) {
			err = fmt.Errorf("it decompresses to more than %d MiB", maxDecompressed>>20)
		}
		if err != nil {
			err = fmt.Errorf("the batch up to offset %d is not shown: %w", v.LastOffset(), err)
			r.stopped = !r.visit(&Record{Offset: r.next, Timestamp: v.MaxTimestamp(), Err: err})
		}
		if err != nil || !r.stopped {
			r.next = max(r.next, min(r.end, int64(v.LastOffset())+1))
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
	rec := &r.record
	rec.Transactional, rec.Control, rec.ProducerID = v.Transactional(), v.Control(), v.ProducerID()
	var stored batch.Record
	for !r.stopped && records.NextPacked(&stored, &rec.Headers) {
		rec.Key, rec.Value = stored.Key, stored.Value
		rec.Offset = int64(v.BaseOffset()) + int64(stored.OffsetDelta)
		rec.Timestamp = v.BaseTimestamp() + stored.TimestampDelta
		if v.LogAppendTime() {
			rec.Timestamp = v.MaxTimestamp()
		}
		if rec.Offset >= r.next && rec.Offset < r.end {
			r.next, r.stopped = rec.Offset+1, !r.visit(rec)
		}
	}
	return records.Err()
}
