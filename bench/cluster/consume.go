//go:build linux

package main

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Each partition gets 32 MiB in batches of 64 KiB.
const consumeBatches, consumeBatchRecords = 512, 63

// measureConsume reads each partition over and over, from the page cache.
func measureConsume(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	return c.withTopic(ctx, func(l *load) ([]figure, error) {
		batch := encodeBatch(consumeBatchRecords, randomValue(1024))
		for leader, partitions := range l.led {
			if err := fillPartitions(l, leader, batch, partitions); err != nil {
				return nil, err
			}
		}
		var batches atomic.Int64
		for leader, partitions := range l.led {
			for _, p := range partitions {
				l.connect(leader, func(c *conn) error { return consumeInLoop(c, l.name, p, len(batch), &batches) })
			}
		}
		return c.throughput(l, d, &batches, consumeBatchRecords)
	})
}

func fillPartitions(l *load, leader *node, batch []byte, partitions []int32) error {
	c, err := leader.dial(l.ctx)
	for i := 0; err == nil && i < consumeBatches*len(partitions); i++ {
		err = c.produce(encode(produceRequest(l.name, batch, partitions[i%len(partitions)])))
	}
	return err
}

func consumeInLoop(c *conn, topic string, partition int32, batchSize int, batches *atomic.Int64) error {
	req, position := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.Version, position.Partition, position.PartitionMaxBytes = 11, partition, 1<<20
	for next := 0; ; next %= consumeBatches {
		position.FetchOffset = int64(next+1) * consumeBatchRecords // inside that batch: a probe precedes them
		req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{position}}}
		var resp kmsg.FetchResponse
		if err := errors.Join(c.call(req, &resp), kerr.ErrorForCode(resp.ErrorCode)); err != nil {
			return err
		}
		p := resp.Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return err
		}
		next += len(p.RecordBatches) / batchSize
		batches.Add(int64(len(p.RecordBatches) / batchSize))
	}
}
