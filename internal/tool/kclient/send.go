package kclient

import (
	"context"
	"encoding/binary"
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

// Sender produces records to one topic as Java's producer does. Only Interrupt may be called concurrently
// with the other methods.
//
// Java's producer closes a batch at batch.size, gives a larger record a batch of its own, and fails only the
// batch that a broker rejects. franz-go has one size limit for both records and batches, and fails everything
// that is queued behind a rejected batch. These differences matter if a record is larger than a batch, if
// batch.size is below franz-go's minimum, or if a compacted topic will reject a record for lack of a key. At
// the first such record, the Sender switches to manual batches: it replaces its client with a client that has
// a high size limit, and from then on ends each batch itself by flushing. It does not start that way,
// because manual batches wait for a round trip each, which makes piped input many times slower.
type Sender struct {
	Client *kgo.Client
	// Interrupt ends the wait for the topic's metadata, now and in later calls of Send.
	Interrupt context.CancelFunc

	env              *cli.Env
	settings         *settings
	hooks            []kgo.Hook
	bootstrapServers []string
	interruptCtx     context.Context

	maxRequestBytes, bufferMemory int64
	maxBlock                      time.Duration

	topicFound, topicCompacted bool
	largestRecord              int64        // the largest MaxRecordSize that will be sent; 0 if unknown
	maxBatchBytes              atomic.Int64 // the size at which a batch ends
	manualBatches              bool         // the Sender ends each batch itself, by flushing; see Sender
	unflushedBytes             int64        // the size of the current manual batch
	bufferedBytes              atomic.Int64 // the size of the records not yet delivered or failed
	queuedCount                int64        // the number of records queued so far
	// producerIDDenied is set if the client was refused a producer id. franz-go never asks again, whereas Java's
	// producer does, so the next Send replaces the client.
	producerIDDenied atomic.Bool

	// sendMu is held by Send and Flush. Flush can also run in the background; see resendIfRecreated.
	sendMu   sync.Mutex
	rejected rejectedRecords
	closeMu  sync.Mutex // keeps Close from missing a client that a background Flush opens
	closed   bool
}

// NewSender creates a producer. A caller that knows its largest record in advance passes that record's
// MaxRecordSize as largestRecord. The Sender then never switches to manual batches (see Sender), so the
// Client of a transactional producer is never replaced. Other callers pass 0.
func NewSender(env *cli.Env, p Props, largestRecord int64, hooks ...kgo.Hook) (*Sender, error) {
	conf, err := loadSettings(env, Producer, p)
	if err != nil {
		return nil, err
	}
	s := &Sender{
		env: env, settings: conf, hooks: hooks, largestRecord: largestRecord,
		maxBlock:        conf.duration("max.block.ms"),
		maxRequestBytes: conf.number("max.request.size"), bufferMemory: conf.number("buffer.memory"),
		// With acks=0 a flush does not wait for the broker, so records from a replacement client could overtake
		// those from the old client. Start with manual batches, so that no switch is needed later.
		manualBatches: largestRecord == 0 && conf.values["acks"] == "0",
	}
	s.maxBatchBytes.Store(conf.number("batch.size"))
	if s.Client, err = s.openClient(); err != nil {
		return nil, err
	}
	s.bootstrapServers = s.Client.OptValue(kgo.SeedBrokers).([]string)
	s.interruptCtx, s.Interrupt = context.WithCancel(context.Background())
	if conf.isSet("transactional.id") {
		_ = s.AwaitServer() // On a failure, the first request will report the same error.
	}
	return s, nil
}

// AwaitServer waits up to max.block.ms for a bootstrap server to answer.
func (s *Sender) AwaitServer() error { return awaitServer(s.env, s.settings, s.Client, true) }

// ConnectInBackground dials the bootstrap servers without waiting for them, as Java's producer does, so that
// the console producer reports a refused connection before the user types the first record.
func (s *Sender) ConnectInBackground() {
	seeds := s.Client.SeedBrokers()
	go func() { _, _, _ = firstToAnswer(s.interruptCtx, seeds) }() // connectHook reports failures.
}

// Close closes the client and drops the records that were not flushed.
func (s *Sender) Close() {
	s.Interrupt()
	s.closeMu.Lock()
	defer s.closeMu.Unlock()
	s.closed = true
	s.Client.Close()
}

// Flush waits until every queued record has been delivered or has failed. delivery.timeout.ms limits the
// wait.
func (s *Sender) Flush() {
	s.sendMu.Lock()
	defer s.sendMu.Unlock()
	s.flushLocked()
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
	s.sendMu.Lock()
	defer s.sendMu.Unlock()
	if err := s.prepareForRecord(rec); err != nil {
		done(rec, s.toJavaError(rec, err))
		return
	}
	size := bufferedSize(rec)
	finish := s.resendIfRecreated(func(r *kgo.Record, err error) {
		s.bufferedBytes.Add(-size)
		if errors.Is(err, kerr.ClusterAuthorizationFailed) && !s.settings.isSet("transactional.id") {
			s.producerIDDenied.Store(true)
		}
		done(r, s.toJavaError(r, err))
	})
	if s.bufferedBytes.Add(size) <= s.bufferMemory {
		s.Client.Produce(context.Background(), rec, finish)
		return
	}
	// The buffer is full, so Produce may block, which max.block.ms must limit. Cancel the context only if
	// Produce is still blocked then, because canceling it later would fail the queued record.
	ctx, cancel := context.WithCancel(context.Background())
	timer := time.AfterFunc(s.maxBlock, cancel)
	s.Client.Produce(ctx, rec, finish)
	timer.Stop()
}

// prepareForRecord gets the Sender ready for a record. Before the first record it waits for the topic and
// loads the topic's config. It then checks the record's size, switches to manual batches if necessary, and
// ends the current manual batch if the record does not fit.
func (s *Sender) prepareForRecord(rec *kgo.Record) error {
	if !s.topicFound {
		if err := s.awaitTopic(rec.Topic); err != nil {
			return err
		}
		s.loadTopicConfig(rec.Topic)
		s.topicFound = true
	}
	if s.producerIDDenied.Load() {
		if err := s.replaceClient(); err != nil {
			return err
		}
	}
	sizeBound, batchLimit := MaxRecordSize(rec), s.maxBatchBytes.Load()
	lacksRequiredKey := s.topicCompacted && rec.Key == nil
	needsManualBatches := sizeBound > batchLimit || batchLimit < minBatchBytes || lacksRequiredKey
	switch {
	case sizeBound > s.maxRequestBytes:
		return recordTooLargeError(sizeBound, fmt.Sprintf("%d, which is the value of the max.request.size", s.maxRequestBytes))
	case sizeBound > s.bufferMemory:
		return recordTooLargeError(sizeBound, "the total memory buffer you have configured with the buffer.memory")
	case s.manualBatches:
	case s.largestRecord == 0 && needsManualBatches:
		s.manualBatches = true
		if err := s.replaceClient(); err != nil {
			s.manualBatches = false
			return err
		}
	default:
		return nil
	}
	if s.unflushedBytes+sizeBound > batchLimit {
		s.flushLocked()
		s.unflushedBytes = 0
	}
	s.unflushedBytes += sizeBound - batchHeaderBytes
	return nil
}

// toJavaError converts a record's error to the one that Java's producer would report.
func (s *Sender) toJavaError(r *kgo.Record, err error) error {
	apiError := func(e *kerr.Error, format string, args ...any) error {
		return &java.APIError{Code: e.Code, Message: fmt.Sprintf(format, args...)}
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.InvalidTopicException):
		return apiError(kerr.InvalidTopicException, "Invalid topics: [%s]", r.Topic)
	case errors.Is(err, kerr.InvalidRecord) && r.Key == nil:
		return apiError(kerr.InvalidRecord, "Compacted topic cannot accept message without key in topic partition %s-%d.",
			r.Topic, r.Partition)
	case errors.Is(err, kerr.PolicyViolation): // franz-go drops the broker's message.
		return apiError(kerr.PolicyViolation, "Topic %s refuses writes. In Kalda, it is a read-only mirror until 'kalda mirror promote', 'kalda mirror failover' or its 'kalda restore' has ended.", r.Topic)
	case errors.Is(err, kgo.ErrRecordTimeout):
		cause := s.settings.retries.produce.Load().within(s.settings.duration("delivery.timeout.ms"))
		if cause != "" {
			cause = "; " + cause
		}
		return apiError(kerr.RequestTimedOut, "Expiring 1 record(s) for %s-%d:%d ms has passed since batch creation%s",
			r.Topic, r.Partition, s.settings.number("delivery.timeout.ms"), cause)
	case java.IsTimeout(err):
		return apiError(kerr.RequestTimedOut, "Topic %s not present in metadata after %d ms.", r.Topic,
			s.maxBlock.Milliseconds())
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("org.apache.kafka.clients.producer.BufferExhaustedException: Failed to allocate %d bytes within the configured max blocking time %d ms.", bufferedSize(r), s.maxBlock.Milliseconds())
	}
	return err
}

func recordTooLargeError(size int64, limit string) error {
	return fmt.Errorf("org.apache.kafka.common.errors.RecordTooLargeException: The message is %d bytes when serialized which is larger than %s configuration.", size, limit)
}

// ThrottleDelay returns how long to wait after sending a record, to keep the rate since start at perSecond
// records a second. sentBefore is the number of records that were sent before this record. A negative rate is
// unlimited. At a rate of 0 the wait after the second record never ends, as in Apache's tools.
func ThrottleDelay(start time.Time, sentBefore int64, perSecond float64) time.Duration {
	switch {
	case perSecond < 0 || sentBefore == 0:
		return 0
	case perSecond == 0:
		return math.MaxInt64
	}
	due := start.Add(time.Duration(float64(sentBefore) / perSecond * float64(time.Second)))
	if d := time.Until(due); d > 2*time.Millisecond {
		return d
	}
	return 0
}

// bufferedSize returns the size that franz-go counts against its buffer limit for a record.
func bufferedSize(r *kgo.Record) int64 {
	n := len(r.Key) + len(r.Value)
	for i := range r.Headers {
		n += len(r.Headers[i].Key) + len(r.Headers[i].Value)
	}
	return int64(n)
}

const batchHeaderBytes, maxRecordHeaderBytes = 61, 21

// MaxRecordSize returns an upper bound for the size of a batch that holds only r, calculated as Apache's
// producer does: the batch header, the largest record header, and the record's fields with their lengths.
func MaxRecordSize(r *kgo.Record) int64 {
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
	var buf [binary.MaxVarintLen64]byte
	return int64(binary.PutVarint(buf[:], int64(v)))
}
