package kclient

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
)

// Refusal is why a record wasn't taken. The client hands on the broker's code without its words; of what a
// line can make, a record without a key in a compacted topic is alone in being invalid.
func (s *Sender) Refusal(rec *kgo.Record, err error) string {
	if errors.Is(err, kgo.ErrClientClosed) {
		return fmt.Sprintf("%s: Topic %s not present in metadata after %d ms.",
			java.ExceptionClass(kerr.RequestTimedOut.Code), rec.Topic, s.maxBlock.Milliseconds())
	}
	if errors.Is(err, kerr.InvalidRecord) && rec.Key == nil {
		return fmt.Sprintf("%s: Compacted topic cannot accept message without key in topic partition %s-%d.",
			java.ExceptionClass(kerr.InvalidRecord.Code), rec.Topic, rec.Partition)
	}
	return java.Throwable(err, "produce")
}

// SendAndWait fails as Apache's tool ends with --sync: at the first record that isn't taken.
func (s *Sender) SendAndWait(rec *kgo.Record) error {
	acked := make(chan error, 1)
	s.Send(rec, func(rec *kgo.Record, err error) {
		if err != nil {
			err = errors.New("java.util.concurrent.ExecutionException: " + s.Refusal(rec, err))
		}
		acked <- err
	})
	return <-acked
}

// Flush waits until all is sent.
func (s *Sender) Flush() error {
	limit, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	return s.Client.Flush(limit)
}

// Sender gives records to a client as Apache's producer takes them: a record that is larger than
// max.request.size is refused, and one that finds buffer.memory full waits at most max.block.ms.
type Sender struct {
	Client   *kgo.Client
	largest  int64         // max.request.size
	memory   int64         // buffer.memory
	maxBlock time.Duration // max.block.ms
	patience time.Duration // delivery.timeout.ms
	buffered atomic.Int64
}

// NewSender reads its limits from the producer's settings.
func NewSender(p Props) (*Sender, error) {
	largest, err1 := p.Number("max.request.size", 1<<20)
	memory, err2 := p.Number("buffer.memory", 32<<20)
	block, err3 := p.Millis("max.block.ms", time.Minute)
	patience, err4 := p.Millis("delivery.timeout.ms", 2*time.Minute)
	return &Sender{largest: largest, memory: memory, maxBlock: block, patience: patience},
		cli.FirstError(err1, err2, err3, err4)
}

// Options are the client's, for a sender. The client cuts batches at batch.size, but takes no record that is
// larger: where records of the given size must pass (0: any that max.request.size allows), batches may be as
// large.
func (s *Sender) Options(p Props, size int64) ([]kgo.Opt, error) {
	batch, err := p.Number("batch.size", 16384)
	if err != nil {
		return nil, err
	}
	linger, err := p.Millis("linger.ms", 5*time.Millisecond)
	if err != nil {
		return nil, err
	}
	if size <= 0 || size > s.largest {
		size = s.largest
	}
	limit := min(max(batch, size, 1024), 1<<30)
	opts := []kgo.Opt{
		kgo.ProducerBatchMaxBytes(int32(limit)),
		kgo.BrokerMaxWriteBytes(int32(max(limit+1<<20, 100<<20))),
		kgo.ProducerLinger(linger),
		kgo.MaxBufferedBytes(int(s.memory)),
		kgo.MaxBufferedRecords(1 << 30),
		kgo.RecordPartitioner(kgo.UniformBytesPartitioner(int(max(batch, 1)), true, true, nil)),
	}
	if _, set := p["delivery.timeout.ms"]; !set {
		opts = append(opts, kgo.RecordDeliveryTimeout(s.patience))
	}
	return opts, nil
}

// Send hands a record over; done is called once.
func (s *Sender) Send(rec *kgo.Record, done func(*kgo.Record, error)) {
	size := sizeOf(rec)
	if bound := RecordBound(rec); bound > s.largest {
		done(rec, tooLarge(bound, s.largest))
		return
	}
	finish := func(r *kgo.Record, err error) {
		s.buffered.Add(-size)
		done(r, s.fault(r, err))
	}
	if s.buffered.Add(size) <= s.memory {
		s.Client.Produce(context.Background(), rec, finish)
		return
	}
	// The client may block: its context bounds that, and must live on when it doesn't.
	ctx, cancel := context.WithCancelCause(context.Background())
	timer := time.AfterFunc(s.maxBlock, func() { cancel(errBlocked) })
	s.Client.Produce(ctx, rec, func(r *kgo.Record, err error) {
		if errors.Is(err, context.Canceled) && errors.Is(context.Cause(ctx), errBlocked) {
			err = fmt.Errorf("org.apache.kafka.clients.producer.BufferExhaustedException: Failed to allocate %d "+
				"bytes within the configured max blocking time %d ms.", size, s.maxBlock.Milliseconds())
		}
		cancel(nil)
		finish(r, err)
	})
	timer.Stop()
}

// ThrottleDelay is how long to wait after a record that so many came before, to send no more than so many a
// second. Less than 0 stands for any number; at 0, nothing follows the second record, as with Apache's tools.
func ThrottleDelay(start time.Time, before, perSecond int64) time.Duration {
	switch {
	case perSecond < 0 || before == 0:
		return 0
	case perSecond == 0:
		return math.MaxInt64
	}
	due := start.Add(time.Duration(float64(before) / float64(perSecond) * float64(time.Second)))
	if d := time.Until(due); d > 2*time.Millisecond {
		return d
	}
	return 0
}

// fault is a record's error in Apache's words.
func (s *Sender) fault(r *kgo.Record, err error) error {
	const late = "org.apache.kafka.common.errors.TimeoutException: "
	switch {
	case errors.Is(err, kerr.InvalidTopicException):
		return &java.APIError{Code: kerr.InvalidTopicException.Code, Message: "Invalid topics: [" + r.Topic + "]"}
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return fmt.Errorf(late+"Topic %s not present in metadata after %d ms.", r.Topic, s.maxBlock.Milliseconds())
	case errors.Is(err, kgo.ErrRecordTimeout):
		return fmt.Errorf(late+"Expiring 1 record(s) for %s-%d:%d ms has passed since batch creation", r.Topic,
			r.Partition, s.patience.Milliseconds())
	}
	return err
}

var errBlocked = errors.New("blocked for max.block.ms")

// sizeOf is what the client counts against its memory.
func sizeOf(r *kgo.Record) int64 {
	n := len(r.Key) + len(r.Value)
	for i := range r.Headers {
		n += len(r.Headers[i].Key) + len(r.Headers[i].Value)
	}
	return int64(n)
}

// RecordBound is the most that a record takes as the only one of a batch, as Apache's producer reckons it:
// the batch's head, the longest head of a record, and its fields with their lengths.
func RecordBound(r *kgo.Record) int64 {
	const batchHead, recordHead = 61, 21
	n := int64(batchHead + recordHead)
	field := func(b []byte, null bool) {
		if null {
			n++
			return
		}
		n += varintSize(len(b)) + int64(len(b))
	}
	field(r.Key, r.Key == nil)
	field(r.Value, r.Value == nil)
	n += varintSize(len(r.Headers))
	for i := range r.Headers {
		n += varintSize(len(r.Headers[i].Key)) + int64(len(r.Headers[i].Key))
		field(r.Headers[i].Value, r.Headers[i].Value == nil)
	}
	return n
}

// varintSize is the length of a zigzag varint.
func varintSize(v int) int64 {
	n := int64(1)
	for u := uint64(v) << 1; u >= 0x80; u >>= 7 {
		n++
	}
	return n
}

func tooLarge(size, limit int64) error {
	return fmt.Errorf("org.apache.kafka.common.errors.RecordTooLargeException: The message is %d bytes when "+
		"serialized which is larger than %d, which is the value of the max.request.size configuration.", size,
		limit)
}
