//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kalda/kalda/internal/clock"
)

// coldBatches give each partition 128 MiB of old data.
const coldBatches = 2048

// measureColdRead measures how long a producer waits for its acknowledgements: first alone, and then while a
// consumer reads another topic from disk as fast as it can.
func measureColdRead(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	return c.withTopic(ctx, loadPartitions, func(reader *load) ([]figure, error) {
		old, err := c.newBacklog(reader, coldBatches)
		if err != nil {
			return nil, err
		}
		syscall.Sync() // Dirty pages cannot be evicted.
		return c.withTopic(reader.ctx, pacedPartitions, func(writer *load) ([]figure, error) {
			return c.produceBesideColdRead(writer, old, d)
		})
	})
}

func (c *cluster) produceBesideColdRead(l *load, old *backlog, d time.Duration) ([]figure, error) {
	client, err := c.newProducer(l.name)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	wait := func(d time.Duration) func() error {
		return func() error {
			clock.Sleep(l.ctx.Done(), d)
			return context.Cause(l.ctx)
		}
	}
	if _, err := p99During(l.ctx, client, wait(time.Second)); err != nil { // The producer connects.
		return nil, err
	}
	alone, err := p99During(l.ctx, client, wait(d/3))
	if err != nil {
		return nil, err
	}
	l.clients.Go(func() { l.cancel(old.readFromDisk(l.ctx)) })
	if _, err := p99During(l.ctx, client, func() error {
		return c.runUnmeasured(l.ctx, d, progress{count: old.read.Load, paced: true})
	}); err != nil {
		return nil, err
	}
	diskBefore, errBefore := c.sumProc("io", "read_bytes:", 0)
	start, batchesBefore := time.Now(), old.read.Load()
	beside, err := p99During(l.ctx, client, wait(d))
	consumed, seconds := (old.read.Load()-batchesBefore)*int64(old.batchSize), time.Since(start).Seconds()
	disk, errAfter := c.sumProc("io", "read_bytes:", 0)
	if err := errors.Join(errBefore, err, errAfter); err != nil {
		return nil, err
	}
	disk -= diskBefore
	if disk <= consumed/2 {
		return nil, fmt.Errorf("only %d of %d consumed bytes came from a disk: is TMPDIR a tmpfs?", disk, consumed)
	}
	return []figure{
		{"p99 ms alone", milliseconds(alone)},
		{"p99 ms beside the consumer", milliseconds(beside)},
		{"MiB/s consumed", float64(consumed) / (1 << 20) / seconds},
		{"MiB/s read from disk", float64(disk) / (1 << 20) / seconds},
	}, nil
}

// readFromDisk reads one partition after another until ctx ends, and evicts each from the page cache first.
func (b *backlog) readFromDisk(ctx context.Context) (err error) {
	conns := map[*node]*conn{}
	for leader := range b.led {
		if conns[leader], err = leader.dial(ctx); err != nil {
			return err
		}
	}
	for {
		for leader, partitions := range b.led {
			for _, p := range partitions {
				if err := errors.Join(leader.evict(b.name, p), b.readPartition(conns[leader], p)); err != nil {
					return err
				}
			}
		}
	}
}

// evict drops a partition's segments from the page cache. That needs no privileges.
func (n *node) evict(topic string, partition int32) error {
	segments, err := n.PartitionFiles(fmt.Sprint(topic, "-", partition), ".log")
	for _, path := range segments {
		f, errOpen := os.Open(path)
		if errOpen != nil {
			return errOpen
		}
		err = errors.Join(err, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
	}
	return err
}
