package kclient

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
)

// Sender produces records to one topic as Java's producer does. Only Interrupt may be called concurrently.
//
// Java closes a batch at batch.size, gives a larger record a batch of its own, and fails only the batch that
// a broker rejects. franz-go has one limit for records and batches, and fails everything queued behind a
// rejected batch. So at the first record that needs it, the Sender changes to a client with a high limit and
// from then on ends each batch itself, by flushing.
type Sender struct {
	Client *kgo.Client
	// Interrupt ends the wait for the topic's metadata, now and in later calls of Send.
	Interrupt context.CancelFunc

	env         *cli.Env
	settings    *settings
	hooks       []kgo.Hook
	bootstrap   []string
	interrupted context.Context

	maxRequest, memory int64
	maxBlock           time.Duration

	topicFound, compacted bool
	recordBytes           int64         // see NewSender
	batchBytes            atomic.Int64  // where a batch ends
	backdated             time.Duration // franz-go counts the delivery timeout from a record's timestamp
	manualBatches         bool
	unflushed             int64 // bytes of the current manual batch
	buffered              atomic.Int64
	sent                  int64 // the number of records
	// denied is set if the client was refused a producer id. It never asks again, while Java's producer does.
	denied atomic.Bool

	sending  sync.Mutex // held by Send and Flush, which also runs in the background; see resendIfRecreated
	rejected rejectedRecords
	closing  sync.Mutex // keeps Close from missing a client that is opened in the background
	closed   bool
}

// NewSender makes a producer. A caller that knows the RecordBound of its largest record passes it as
// recordBytes, and the Client of a transactional producer is then never replaced; others pass 0.
func NewSender(env *cli.Env, p Props, recordBytes int64, hooks ...kgo.Hook) (*Sender, error) {
	set, err := loadSettings(env, Producer, p)
	if err != nil {
		return nil, err
	}
	s := &Sender{
		env: env, settings: set, hooks: hooks, recordBytes: recordBytes, maxBlock: set.duration("max.block.ms"),
		maxRequest: set.number("max.request.size"), memory: set.number("buffer.memory"),
		// Without acknowledgements, records on a second connection could overtake those on the first.
		manualBatches: recordBytes == 0 && set.values["acks"] == "0",
	}
	s.batchBytes.Store(set.number("batch.size"))
	if s.Client, err = s.openClient(); err != nil {
		return nil, err
	}
	s.bootstrap = s.Client.OptValue(kgo.SeedBrokers).([]string)
	s.interrupted, s.Interrupt = context.WithCancel(context.Background())
	if set.isSet("transactional.id") {
		_ = s.AwaitServer() // The first request reports it in Apache's words.
	}
	return s, nil
}

// AwaitServer waits up to max.block.ms for a bootstrap server to answer.
func (s *Sender) AwaitServer() error { return awaitServer(s.env, s.settings, s.Client, true) }

// Connect dials the bootstrap servers in the background, as Java's producer does, so that a refusal is
// reported before the first record is typed.
func (s *Sender) Connect() {
	seeds := s.Client.SeedBrokers()
	go func() { _, _, _ = firstToAnswer(s.interrupted, seeds) }() // connectHook reports failures.
}

// Close drops the records that were not flushed.
func (s *Sender) Close() {
	s.Interrupt()
	s.closing.Lock()
	defer s.closing.Unlock()
	s.closed = true
	s.Client.Close()
}

// Flush waits until every record has an outcome, which delivery.timeout.ms bounds.
func (s *Sender) Flush() {
	s.sending.Lock()
	defer s.sending.Unlock()
	s.flush()
}

// SendAndWait sends a record and returns its outcome.
func (s *Sender) SendAndWait(rec *kgo.Record) error {
	outcome := make(chan error, 1)
	s.Send(rec, func(_ *kgo.Record, err error) { outcome <- err })
	s.Flush()
	if err := <-outcome; err != nil {
		return errors.New("java.util.concurrent.ExecutionException: " + java.Throwable(err, "produce"))
	}
	return nil
}

// Send queues a record, waiting up to max.block.ms for metadata and for memory. It calls done once.
func (s *Sender) Send(rec *kgo.Record, done func(*kgo.Record, error)) {
	s.sending.Lock()
	defer s.sending.Unlock()
	if err := s.prepare(rec); err != nil {
		done(rec, s.javaError(rec, err))
		return
	}
	size := sizeOf(rec)
	finish := s.resendIfRecreated(func(r *kgo.Record, err error) {
		s.buffered.Add(-size)
		if errors.Is(err, kerr.ClusterAuthorizationFailed) && !s.settings.isSet("transactional.id") {
			s.denied.Store(true)
		}
		done(r, s.javaError(r, err))
	})
	if s.buffered.Add(size) <= s.memory {
		s.Client.Produce(context.Background(), rec, finish)
		return
	}
	// Produce may block. Its context must outlive the call, because it also governs the queued record.
	ctx, cancel := context.WithCancel(context.Background())
	timer := time.AfterFunc(s.maxBlock, cancel)
	s.Client.Produce(ctx, rec, finish)
	timer.Stop()
}

// prepare checks a record's size, and ends the current batch if the record does not fit into it.
func (s *Sender) prepare(rec *kgo.Record) error {
	if !s.topicFound {
		if err := s.awaitTopic(rec.Topic); err != nil {
			return err
		}
		s.loadTopicConfig(rec.Topic)
		if s.recordBytes == 0 && !rec.Timestamp.IsZero() {
			s.backdated = max(time.Since(rec.Timestamp), 0)
			if err := s.replaceClient(); err != nil {
				return err
			}
		}
		s.topicFound = true
	}
	if s.denied.Load() {
		if err := s.replaceClient(); err != nil {
			return err
		}
	}
	bound, batch := RecordBound(rec), s.batchBytes.Load()
	switch {
	case bound > s.maxRequest:
		return tooLarge(bound, fmt.Sprintf("%d, which is the value of the max.request.size", s.maxRequest))
	case bound > s.memory:
		return tooLarge(bound, "the total memory buffer you have configured with the buffer.memory")
	case s.manualBatches:
	case s.recordBytes == 0 && (bound > batch || batch < minBatchBytes || s.compacted && rec.Key == nil):
		s.manualBatches = true
		if err := s.replaceClient(); err != nil {
			s.manualBatches = false
			return err
		}
	default:
		return nil
	}
	if s.unflushed+bound > batch {
		s.flush()
		s.unflushed = 0
	}
	s.unflushed += bound - batchHeaderBytes
	return nil
}

// javaError words a record's error as Java's producer does.
func (s *Sender) javaError(r *kgo.Record, err error) error {
	as := func(e *kerr.Error, format string, args ...any) error {
		return &java.APIError{Code: e.Code, Message: fmt.Sprintf(format, args...)}
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.InvalidTopicException):
		return as(kerr.InvalidTopicException, "Invalid topics: [%s]", r.Topic)
	case errors.Is(err, kerr.InvalidRecord) && r.Key == nil:
		return as(kerr.InvalidRecord, "Compacted topic cannot accept message without key in topic partition %s-%d.",
			r.Topic, r.Partition)
	case errors.Is(err, kgo.ErrRecordTimeout):
		return as(kerr.RequestTimedOut, "Expiring 1 record(s) for %s-%d:%d ms has passed since batch creation",
			r.Topic, r.Partition, s.settings.number("delivery.timeout.ms"))
	case java.IsTimeout(err):
		return as(kerr.RequestTimedOut, "Topic %s not present in metadata after %d ms.", r.Topic,
			s.maxBlock.Milliseconds())
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("org.apache.kafka.clients.producer.BufferExhaustedException: Failed to allocate %d bytes within the configured max blocking time %d ms.", sizeOf(r), s.maxBlock.Milliseconds())
	}
	return err
}

func tooLarge(size int64, limit string) error {
	return fmt.Errorf("org.apache.kafka.common.errors.RecordTooLargeException: The message is %d bytes when serialized which is larger than %s configuration.", size, limit)
}

// ThrottleDelay is the pause after a record that keeps the rate at perSecond. A negative rate is unlimited.
// At 0 nothing follows the second record, as in Apache's tools.
func ThrottleDelay(start time.Time, before int64, perSecond float64) time.Duration {
	switch {
	case perSecond < 0 || before == 0:
		return 0
	case perSecond == 0:
		return math.MaxInt64
	}
	due := start.Add(time.Duration(float64(before) / perSecond * float64(time.Second)))
	if d := time.Until(due); d > 2*time.Millisecond {
		return d
	}
	return 0
}

// sizeOf is what the client counts against its memory.
func sizeOf(r *kgo.Record) int64 {
	n := len(r.Key) + len(r.Value)
	for i := range r.Headers {
		n += len(r.Headers[i].Key) + len(r.Headers[i].Value)
	}
	return int64(n)
}

const batchHeaderBytes, maxRecordHeaderBytes = 61, 21

// RecordBound is the most that a record takes as the only one of a batch, as Apache's producer reckons it:
// the batch's head, the longest head of a record, and its fields with their lengths.
func RecordBound(r *kgo.Record) int64 {
	n := int64(batchHeaderBytes + maxRecordHeaderBytes)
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
