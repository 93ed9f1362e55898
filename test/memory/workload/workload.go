// Package workload keeps all large buffers and caches of one Kafka node busy at the same time, and checks the
// results: producers with every codec, 100 consumers, compaction, remote reads and a console search.
// The caller runs the node under a memory limit.
package workload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Config names the node under test, which must have Settings and no topics.
type Config struct {
	Bootstrap, HTTP string // host:port
	Short           bool   // three million compacted records instead of ten, and a smaller tiered topic
	Logf            func(format string, args ...any)
}

// Settings returns the lines that the node's configuration needs. dir becomes its remote storage.
func Settings(dir string) []string {
	return []string{
		"remote.log.storage.system.enable=true", "kalda.remote.storage.url=file://" + dir,
		"remote.log.manager.task.interval.ms=200", "log.retention.check.interval.ms=200",
		"log.initial.task.delay.ms=0", "log.cleaner.backoff.ms=200", "kalda.console.contents=all",
	}
}

const (
	streamConsumers = 100
	remoteConsumers = 20
	pollInterval    = 200 * time.Millisecond
	timeout         = 30 * time.Minute
)

type run struct {
	Config
	client *kgo.Client
	admin  *kadm.Client

	tableRecords   int64
	archiveRecords int64 // in each partition
}

// Run fills the topics, and then runs all loads until each has been checked at least once.
func Run(ctx context.Context, cfg Config) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r := &run{Config: cfg, tableRecords: 10_000_000, archiveRecords: 6000}
	if cfg.Short {
		r.tableRecords, r.archiveRecords = 3_000_000, 1200
	}
	var err error
	if r.client, err = r.newProducer(kgo.NoCompression()); err != nil {
		return err
	}
	defer r.client.Close()
	r.admin = kadm.NewClient(r.client)
	if err := together(ctx, r.fillTable, r.fillArchive, r.createStream); err != nil {
		return err
	}
	r.Logf("the topics are filled")
	return together(ctx, r.loads()...)
}

type task func(context.Context) error

// loads returns tasks that all go on until the slowest has finished once.
func (r *run) loads() []task {
	repeated := []task{r.compactTable, r.searchArchive}
	for i := range int32(remoteConsumers) {
		repeated = append(repeated, func(ctx context.Context) error { return r.readArchive(ctx, i) })
	}
	var unfinished atomic.Int64
	unfinished.Store(int64(len(repeated)))
	finished := func() bool { return unfinished.Load() == 0 }
	var tasks []task
	for _, load := range repeated {
		tasks = append(tasks, func(ctx context.Context) error {
			began := time.Now()
			err := load(ctx)
			unfinished.Add(-1)
			// Each load rests twice as long as it took, so that it does not starve the cleaner on a slow machine.
			rest, ended := 2*time.Since(began), time.Now()
			for err == nil && pause(ctx, pollInterval) == nil && !finished() {
				if time.Since(ended) > rest {
					err = load(ctx)
					ended = time.Now()
				}
			}
			return err
		})
	}
	partitions := int32(len(streamCodecs))
	for p := range partitions {
		tasks = append(tasks, func(ctx context.Context) error { return r.writeStream(ctx, p, finished) })
	}
	for i := range int32(streamConsumers) {
		tasks = append(tasks, func(ctx context.Context) error { return r.readStream(ctx, i%partitions) })
	}
	return tasks
}

// together runs tasks at the same time. The first error ends them all.
func together(ctx context.Context, tasks ...task) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	for _, t := range tasks {
		wg.Go(func() {
			if err := t(ctx); err != nil {
				cancel(err)
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *run) newProducer(codec kgo.CompressionCodec) (*kgo.Client, error) {
	return kgo.NewClient(kgo.SeedBrokers(r.Bootstrap), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(codec), kgo.MaxBufferedRecords(2*tableChunk),
		kgo.MetadataMinAge(pollInterval), kgo.RecordDeliveryTimeout(2*time.Minute))
}

// errEnough ends consume without an error.
var errEnough = errors.New("enough records")

// consume passes a partition's records from an offset on to check, until that returns an error. It uses a
// connection of its own.
func (r *run) consume(
	ctx context.Context, topic string, partition int32, from int64, check func(*kgo.Record) error,
) error {
	start := map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(from)}}
	client, err := kgo.NewClient(kgo.SeedBrokers(r.Bootstrap), kgo.ConsumePartitions(start))
	if err != nil {
		return err
	}
	defer client.Close()
	for err == nil {
		fetches := client.PollFetches(ctx)
		err = fetches.Err()
		for records := fetches.RecordIter(); err == nil && !records.Done(); {
			err = check(records.Next())
		}
	}
	if errors.Is(err, errEnough) {
		return nil
	}
	return fmt.Errorf("reading %s-%d: %w", topic, partition, err)
}

// valueAt returns the value that belongs at an offset: its label, repeated.
func valueAt(partition int32, offset int64, size int) []byte {
	label := labelOf(partition, offset)
	return bytes.Repeat([]byte(label), size/len(label))
}

func labelOf(partition int32, offset int64) string {
	return fmt.Sprintf("p%d-at%d-", partition, offset)
}

func checkValue(rec *kgo.Record, offset int64, size int) error {
	if rec.Offset != offset || !bytes.Equal(rec.Value, valueAt(rec.Partition, offset, size)) {
		return fmt.Errorf("expected offset %d, got %d with the value %.30q", offset, rec.Offset, rec.Value)
	}
	return nil
}

// recordsAt returns n records with the values that belong at the offsets from first on.
func recordsAt(topic string, partition int32, first, n int64, size int) (records []*kgo.Record) {
	for offset := first; offset < first+n; offset++ {
		value := valueAt(partition, offset, size)
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: value})
	}
	return records
}
