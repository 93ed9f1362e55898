//go:build linux

package main

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/clock"
)

// saturatingWriters is the number of producers on each partition. Together they have about as much in flight
// as those of produce-64k.
const saturatingWriters = 16

// measureSaturated writes as fast as the disk allows, and counts what a healthy cluster should not do.
func measureSaturated(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	t, err := c.createTopic(ctx, loadPartitions)
	if err != nil {
		return nil, err
	}
	if err := c.awaitReplicated(ctx, t); err != nil {
		return nil, err
	}
	before, err := c.countUpsets(ctx)
	if err != nil {
		return nil, err
	}
	figures, err := c.saturate(newLoad(ctx, t), d)
	if err != nil {
		return nil, err
	}
	after, err := c.countUpsets(ctx)
	return append(figures,
		figure{"elections", float64(after.elections - before.elections)},
		figure{"fenced brokers", float64(after.fenced - before.fenced)},
		figure{"ISR shrinks", float64(after.shrinks - before.shrinks)},
	), errors.Join(err, c.deleteTopic(ctx, t))
}

// saturate times each write with its retries, and also those that are unanswered at the end.
func (c *cluster) saturate(l *load, d time.Duration) ([]figure, error) {
	l.clients.Go(func() { l.guardDisk(c.nodes[0].Data) })
	batch := encodeBatch(consumeBatchRecords, randomValue(1024))
	longest := make([]time.Duration, loadPartitions*saturatingWriters)
	var acked atomic.Int64
	for i := range longest {
		p := probe{cluster: c, bootstrap: c.nodes[i%len(c.nodes)], topic: l.name}
		p.partition = int32(i % loadPartitions)
		request := encode(produceRequest(l.name, batch, p.partition))
		l.clients.Go(func() {
			for l.ctx.Err() == nil {
				start := time.Now()
				if p.write(l.ctx, request) {
					acked.Add(1)
				}
				longest[i] = max(longest[i], time.Since(start))
			}
		})
	}
	clock.Sleep(l.ctx.Done(), d)
	err := context.Cause(l.ctx)
	l.stop()
	return []figure{
		{"records/s", float64(acked.Load()*consumeBatchRecords) / d.Seconds()},
		{"longest write ms", milliseconds(slices.Max(longest))},
	}, err
}
