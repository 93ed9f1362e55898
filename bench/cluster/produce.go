//go:build linux

package main

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// produceLoad produces as fast as the cluster acknowledges.
type produceLoad struct {
	conns         int // to each leader
	inFlight      int // requests on each connection
	records, size int // of a request's one batch
	lz4           bool
}

func (p produceLoad) batch() ([]byte, error) {
	if p.lz4 {
		return encodeLZ4Batch(p.records, p.size)
	}
	return encodeBatch(p.records, randomValue(p.size)), nil
}

func (p produceLoad) measure(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	return c.withTopic(ctx, func(l *load) ([]figure, error) {
		var acked atomic.Int64
		batch, err := p.batch()
		if err != nil {
			return nil, err
		}
		for leader, partitions := range l.led {
			for i := range p.conns {
				request := encode(produceRequest(l.name, batch, partitions[i%len(partitions)]))
				l.connect(leader, func(c *conn) error { return p.produce(c, request, &acked) })
			}
		}
		return c.throughput(l, d, &acked, p.records)
	})
}

// throughput measures a running load that counts its batches.
func (c *cluster) throughput(l *load, d time.Duration, batches *atomic.Int64, perBatch int) ([]figure, error) {
	if err := sleep(l.ctx, rampUp); err != nil {
		return nil, err
	}
	start, before := time.Now(), batches.Load()
	cpu, err := c.cpuDuring(l.ctx, d)
	records := float64(batches.Load()-before) * float64(perBatch)
	if records == 0 && err == nil {
		return nil, errors.New("no batch was completed")
	}
	memory, memoryErr := c.residentMiB()
	return []figure{
		{"records/s", records / time.Since(start).Seconds()},
		{"CPU µs/record", float64(cpu.Microseconds()) / records},
		{"resident MiB", memory},
	}, errors.Join(err, memoryErr)
}

func (p produceLoad) produce(c *conn, request []byte, acked *atomic.Int64) error {
	for range p.inFlight - 1 {
		if _, err := c.Write(request); err != nil {
			return err
		}
	}
	for {
		if err := c.produce(request); err != nil {
			return err
		}
		acked.Add(1)
	}
}
