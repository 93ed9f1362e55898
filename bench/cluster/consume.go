//go:build linux

package main

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/test/launch"
)

// Each partition gets 32 MiB in batches of 64 KiB.
const consumeBatches, consumeBatchRecords = 512, 63

// consumeFetchBytes is the default max.partition.fetch.bytes of Apache's consumer.
const consumeFetchBytes = 1 << 20

// backlog is a topic whose partitions hold equal batches, after the record of awaitReplicated.
type backlog struct {
	*topic
	batches   int // in each partition
	batchSize int
	read      atomic.Int64 // batches
}

// measureConsume reads each partition over and over, from the page cache.
func measureConsume(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	return c.withTopic(ctx, loadPartitions, func(l *load) ([]figure, error) {
		b, err := c.newBacklog(l, consumeBatches)
		if err != nil {
			return nil, err
		}
		for leader, partitions := range l.led {
			for _, p := range partitions {
				l.connect(c.fromAfar(leader), func(c *conn) (err error) {
					for err == nil {
						err = b.readPartition(c, p)
					}
					return err
				})
			}
		}
		return c.throughput(l, d, b.read.Load, consumeBatchRecords)
	})
}

// newBacklog writes that many batches to each partition of the load's topic.
func (c *cluster) newBacklog(l *load, batches int) (*backlog, error) {
	restore := c.withoutDelays()
	defer restore()
	batch := encodeBatch(consumeBatchRecords, randomValue(1024))
	var writers []func() error
	for leader, partitions := range l.led {
		// More connections at once would overflow the node's socket.listen.backlog.size of 50.
		writersPerPartition := min(8, max(1, 32/len(partitions)))
		for _, partition := range partitions {
			request := encode(produceRequest(l.name, batch, partition))
			for first := range writersPerPartition {
				writers = append(writers, func() error {
					producer, err := leader.dial(l.ctx)
					for i := first; err == nil && i < batches; i += writersPerPartition {
						err = producer.produce(request)
					}
					return err
				})
			}
		}
	}
	err := launch.Each(writers, func(write func() error) error { return write() })
	return &backlog{topic: l.topic, batches: batches, batchSize: len(batch)}, err
}

// readPartition reads a partition once, 1 MiB at a time.
func (b *backlog) readPartition(c *conn, partition int32) error {
	req, position := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.Version, position.Partition, position.PartitionMaxBytes = 11, partition, consumeFetchBytes
	for next := 0; next < b.batches; {
		position.FetchOffset = int64(next+1) * consumeBatchRecords // inside that batch: a probe precedes them
		req.Topics = []kmsg.FetchRequestTopic{
			{Topic: b.name, Partitions: []kmsg.FetchRequestTopicPartition{position}},
		}
		var resp kmsg.FetchResponse
		if err := errors.Join(c.call(req, &resp), kerr.ErrorForCode(resp.ErrorCode)); err != nil {
			return err
		}
		p := resp.Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return err
		}
		next += len(p.RecordBatches) / b.batchSize
		b.read.Add(int64(len(p.RecordBatches) / b.batchSize))
	}
	return nil
}
