//go:build linux

package main

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/bench/batches"
)

// produceLoad produces as fast as the cluster acknowledges.
type produceLoad struct {
	partitions    int32
	conns         int // to each leader
	inFlight      int // requests on each connection
	records, size int // of a request's one batch
	lz4           bool
}

// synchronousWrites is a load of small writes, in which each producer waits for its acknowledgement.
func synchronousWrites(partitions int32) produceLoad {
	return produceLoad{partitions: partitions, conns: 64, inFlight: 1, records: 1, size: 100}
}

// bulkWrites keeps 32 MB in flight to each leader, which is several of TCP's largest windows. It uses many
// connections, because Apache handles one request of each at a time.
func bulkWrites(partitions int32) produceLoad {
	return produceLoad{partitions: partitions, conns: 64, inFlight: 1, records: 480, size: 1024}
}

func (p produceLoad) batch() ([]byte, error) {
	if p.lz4 {
		return batches.LZ4(p.records, p.size)
	}
	return encodeBatch(p.records, randomValue(p.size)), nil
}

func (p produceLoad) measure(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	return c.withTopic(ctx, p.partitions, func(l *load) ([]figure, error) {
		acked, err := p.start(l)
		if err != nil {
			return nil, err
		}
		return c.throughput(l, d, acked.Load, p.records)
	})
}

// start connects the producers, and returns their count of acknowledged batches.
func (p produceLoad) start(l *load) (*atomic.Int64, error) {
	batch, err := p.batch()
	if err != nil {
		return nil, err
	}
	acked := new(atomic.Int64)
	for leader, partitions := range l.led {
		requests := make([][]byte, len(partitions))
		for i, partition := range partitions {
			requests[i] = encode(produceRequest(l.name, batch, partition))
		}
		for i := range p.conns {
			l.connect(leader, func(c *conn) error { return p.produce(c, requests, i, acked) })
		}
	}
	return acked, nil
}

// throughput measures a running load that counts its batches.
func (c *cluster) throughput(l *load, d time.Duration, batches func() int64, perBatch int) ([]figure, error) {
	if err := c.runUnmeasured(l.ctx, d, progress{count: batches}); err != nil {
		return nil, err
	}
	start, before := time.Now(), batches()
	cpu, err := c.cpuDuring(l.ctx, d)
	records := float64(batches()-before) * float64(perBatch)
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

// produce sends requests[first], and from there every p.conns-th, so that a leader's connections together
// cover its partitions evenly.
func (p produceLoad) produce(c *conn, requests [][]byte, first int, acked *atomic.Int64) error {
	for sent := 0; ; sent++ {
		request := requests[(first+sent*p.conns)%len(requests)]
		if sent < p.inFlight-1 {
			if _, err := c.Write(request); err != nil {
				return err
			}
			continue
		}
		if err := c.produce(request); err != nil {
			return err
		}
		acked.Add(1)
	}
}
