//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// maxTimings bounds the samples of one measurement. Later operations are only counted.
const maxTimings = 4 << 20

// timings collects how long the operations of a load take.
type timings struct {
	count atomic.Int64

	mu      sync.Mutex
	samples []time.Duration
}

// repeat times an operation over and over, until it fails.
func (t *timings) repeat(operation func() error) error {
	for {
		if err := t.measure(operation); err != nil {
			return err
		}
	}
}

// measure runs an operation, and records it if it succeeds.
func (t *timings) measure(operation func() error) error {
	start := time.Now()
	if err := operation(); err != nil {
		return err
	}
	t.add(time.Since(start))
	return nil
}

func (t *timings) add(took time.Duration) {
	t.count.Add(1)
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.samples) < maxTimings {
		t.samples = append(t.samples, took)
	}
}

// take returns the samples since the last call.
func (t *timings) take() []time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	samples := t.samples
	t.samples = nil
	return samples
}

// timeOperations measures a running load. The unit is the name of its operation.
func (c *cluster) timeOperations(l *load, d time.Duration, t *timings, unit string) ([]figure, error) {
	if err := c.runUnmeasured(l.ctx, d, progress{count: t.count.Load}); err != nil {
		return nil, err
	}
	t.take()
	start, before := time.Now(), t.count.Load()
	cpu, err := c.cpuDuring(l.ctx, d)
	count, took := float64(t.count.Load()-before), time.Since(start)
	samples := t.take()
	if len(samples) == 0 {
		return nil, errors.Join(err, fmt.Errorf("no %s was completed", unit))
	}
	slices.Sort(samples)
	median := samples[len(samples)/2]
	figures := []figure{
		{unit + "s/s", count / took.Seconds()},
		{"CPU µs/" + unit, float64(cpu.Microseconds()) / count},
		{"p50 ms", milliseconds(median)},
		{"p99 ms", milliseconds(samples[len(samples)*99/100])},
	}
	if c.conditions.RoundTrip > 0 {
		figures = append(figures, figure{"p50 round trips", float64(median) / float64(c.conditions.RoundTrip)})
	}
	return figures, err
}

// measureSmallWrites times the writes of synchronous producers.
func measureSmallWrites(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	p := synchronousWrites(widePartitions)
	batch := encodeBatch(p.records, randomValue(p.size))
	return c.withTopic(ctx, p.partitions, func(l *load) ([]figure, error) {
		var t timings
		for leader, partitions := range l.led {
			for i := range p.conns {
				request := encode(produceRequest(l.name, batch, partitions[i%len(partitions)]))
				l.connect(leader, func(c *conn) error {
					return t.repeat(func() error { return c.produce(request) })
				})
			}
		}
		return c.timeOperations(l, d, &t, "write")
	})
}

// measureTransactions times 16 producers, whose transactions each write one record to every leader.
func measureTransactions(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	return c.withTopic(ctx, loadPartitions, func(l *load) ([]figure, error) {
		var t timings
		if err := c.startTransactions(l, 16, &t); err != nil {
			return nil, err
		}
		return c.timeOperations(l, d, &t, "transaction")
	})
}

// startTransactions returns when each producer has committed once, and so has found its coordinator.
func (c *cluster) startTransactions(l *load, producers int, t *timings) error {
	restore := c.withoutDelays()
	defer restore()
	var ready sync.WaitGroup
	for i := range producers {
		client, err := c.newProducer(l.name, kgo.TransactionalID(fmt.Sprint(l.name, "-", i)),
			kgo.ConcurrentTransactionsBackoff(2*time.Millisecond))
		if err != nil {
			return err
		}
		context.AfterFunc(l.ctx, client.Close)
		ready.Add(1)
		l.clients.Go(func() {
			if err := l.transact(client); err != nil {
				l.cancel(err)
			}
			ready.Done()
			l.cancel(t.repeat(func() error { return l.transact(client) }))
		})
	}
	ready.Wait()
	return context.Cause(l.ctx)
}

func (l *load) transact(client *kgo.Client) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	var records []*kgo.Record
	for _, partitions := range l.led {
		records = append(records, &kgo.Record{Partition: partitions[0], Value: make([]byte, 100)})
	}
	if err := client.ProduceSync(l.ctx, records...).FirstErr(); err != nil {
		return err
	}
	return client.EndTransaction(l.ctx, kgo.TryCommit)
}
