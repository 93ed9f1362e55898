package source

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/ident"
)

const (
	// maxResponses bounds the responses that are awaited or in the sink.
	maxResponses = 32
	maxBackoff   = 2 * time.Second
)

// Config configures a Reader.
type Config struct {
	// Options say how to reach the source. The reader makes a client for each parallel connection.
	Options []kgo.Opt
	// ClusterID is the expected id of the source. "" accepts any.
	ClusterID string
	// BytesPerSecond throttles the reader, unless it is 0.
	BytesPerSecond int64
	// Sink stores one response. It is called concurrently, but in order and one call at a time for each
	// partition. While it blocks, it holds up the other partitions of that connection.
	Sink func(ctx context.Context, response []Fetched)
}

// Assignment tells a Reader where to read a partition.
type Assignment struct {
	Partition ident.TopicPartition
	TopicID   mirror.TopicID // the expected id; zero accepts the first that is found
	Settings  mirror.Settings
	Position  mirror.Position
	// CopyEnd is the end of a copy that extends beyond Position. The source must reach it, and records that have
	// vanished below it are no loss. The others are delivered again, for mirror.CompareBatches.
	CopyEnd int64
	// AcceptGap suspends the causes that are Acceptable, until the partition has caught up.
	AcceptGap bool
	// FirstCopy does the same only for mirror.CauseExpired.
	FirstCopy bool
	// MayBeComplete means that a first copy may have caught up after its last checkpoint.
	MayBeComplete bool
	// Audited passes a gap that may have held tombstones, as a first copy from before Kafka 3.1 always does. The
	// Position is then Unverified, and the caller owes a mirror.Audit.
	Audited bool
}

// Fetched is one partition's part of a response. It is delivered once after Assign, and then whenever there
// are batches, a gap, a new log start or a stop.
type Fetched struct {
	Partition ident.TopicPartition
	// From is the previous Next.Offset. The source has nothing in between but Batches.
	From int64
	// Batches are whole and verified, in format 2, and have the source's leader epochs. The sink owns them.
	Batches []byte
	// Next is the position once the batches are stored.
	Next mirror.Position
	// LogStart is at most Next.Offset, and HighWatermark is at least that.
	LogStart, HighWatermark int64
	// Skipped counts offsets that were deleted before they were copied, where that is no reason to stop.
	Skipped int64
	// Stop ends the deliveries until the next Assign. Only Partition is set beside it.
	Stop *mirror.Stop
}

// Status is the state of an assigned partition.
type Status struct {
	// Position follows what the sink has returned from. Its CaughtUpMs also advances without deliveries.
	Position mirror.Position
	// LogStart and HighWatermark are the last that the source has reported, or -1.
	LogStart, HighWatermark int64
	Stop                    *mirror.Stop
	// Err is the last error of a partition that has been failing since ErrSince. The reader keeps trying.
	Err      error
	ErrSince time.Time
}

// Reader fetches the batches of partitions up to their high watermarks. Its methods may be called from any
// goroutine, including the sink's. Only Run blocks.
type Reader struct {
	config     Config
	client     *kgo.Client // for metadata
	wakeRouter chan struct{}
	responses  chan struct{} // holds a token for each of maxResponses
	goroutines sync.WaitGroup

	mu         sync.Mutex
	partitions map[ident.TopicPartition]*partition
	fetchers   map[endpoint][]*fetcher
	// undelivered counts the deliveries that are queued or in the sink. It is kept by name, so that a new
	// assignment waits for those of the previous one.
	undelivered map[ident.TopicPartition]int
	budget      mirror.FetchBudget
}

// partition is one assignment. Reader.mu guards it.
type partition struct {
	name    ident.TopicPartition
	topicID mirror.TopicID
	cursor  *mirror.Cursor
	status  Status
	fetched bool // It has been in a fetch.
	stopped bool

	failedAudit *mirror.Stop // for the router to deliver

	fetcher  *fetcher  // nil while it waits for the router
	routings int       // how often it has left a fetcher; a response from before that is void
	servedAt time.Time // when it last got batches, or needed none
	failures int       // in a row; the first is retried at once
	retryAt  time.Time
}

// NewReader returns a Reader without partitions. The caller must call Run, which releases it.
func NewReader(config Config) (*Reader, error) {
	config.Options = append(slices.Clone(config.Options), kgo.DisableClientMetrics())
	// The router repeats what fails, and so the caller sees each error at once.
	client, err := NewClient(config.Options, kgo.RequestRetries(1))
	if err != nil {
		return nil, fmt.Errorf("make a client for the source: %w", err)
	}
	return &Reader{
		config:      config,
		client:      client,
		wakeRouter:  make(chan struct{}, 1),
		responses:   make(chan struct{}, maxResponses),
		partitions:  map[ident.TopicPartition]*partition{},
		fetchers:    map[endpoint][]*fetcher{},
		undelivered: map[ident.TopicPartition]int{},
		budget:      mirror.FetchBudget{BytesPerSecond: config.BytesPerSecond},
	}, nil
}

// Run reads until ctx ends. It returns after the last call of the sink.
func (r *Reader) Run(ctx context.Context) {
	r.goroutines.Go(func() { r.watchSettings(ctx) })
	r.routeUntilDone(ctx)
	r.goroutines.Wait()
	r.client.Close()
}

// Assign adds partitions, or moves them to other positions. What was fetched ahead is dropped, but a call of
// the sink that is just starting may still hold them.
func (r *Reader) Assign(assignments ...Assignment) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range assignments {
		if old := r.partitions[a.Partition]; old != nil {
			old.detach()
		}
		retention := mirror.RetentionOf(a.Partition.Topic, a.Settings)
		cursor := mirror.NewCursor(a.Position, retention, a.CopyEnd, a.AcceptGap)
		cursor.FirstCopy, cursor.MayBeComplete, cursor.Audited = a.FirstCopy, a.MayBeComplete, a.Audited
		r.partitions[a.Partition] = &partition{
			name:    a.Partition,
			topicID: a.TopicID,
			cursor:  cursor,
			status:  Status{Position: a.Position, LogStart: -1, HighWatermark: -1},
		}
	}
	clock.Wake(r.wakeRouter)
}

// Remove ends the reading of partitions. A call of the sink that is just starting may still hold them.
func (r *Reader) Remove(partitions ...ident.TopicPartition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range partitions {
		if p := r.partitions[name]; p != nil {
			p.detach()
			delete(r.partitions, name)
		}
	}
}

// SetSettings tells the reader that a topic's settings have changed.
func (r *Reader) SetSettings(topic string, settings mirror.Settings) {
	retention := mirror.RetentionOf(topic, settings)
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, p := range r.partitions {
		if name.Topic == topic {
			p.cursor.Retention = retention
		}
	}
}

// Status returns the state of each assigned partition.
func (r *Reader) Status() map[ident.TopicPartition]Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make(map[ident.TopicPartition]Status, len(r.partitions))
	for name, p := range r.partitions {
		if fetched := p.cursor.Position(); fetched.Offset == p.status.Position.Offset {
			p.status.Position = fetched
		}
		all[name] = p.status
	}
	return all
}

// detach takes the partition from its fetcher.
func (p *partition) detach() {
	if p.fetcher != nil {
		delete(p.fetcher.partitions, p.name)
		p.fetcher = nil
		p.routings++
	}
}

// fail hands a partition back to the router or, if err is a Stop, adds that to a delivery. The caller holds
// r.mu.
func (r *Reader) fail(p *partition, err error, d *delivery) {
	p.detach()
	if stop, ok := errors.AsType[*mirror.Stop](err); ok {
		p.stopped = true
		p.clearError()
		r.enqueue(d, p, Fetched{Partition: p.name, Stop: stop})
		return
	}
	p.noteError(err)
	p.retryAt = time.Now().Add(clock.Backoff{First: minBackoff, Max: maxBackoff}.Pause(p.failures))
	p.failures++
	clock.Wake(r.wakeRouter)
}

func (p *partition) noteError(err error) {
	if p.status.Err == nil {
		p.status.ErrSince = time.Now()
	}
	p.status.Err = err
}

func (p *partition) clearError() {
	p.status.Err, p.status.ErrSince, p.failures = nil, time.Time{}, 0
}
