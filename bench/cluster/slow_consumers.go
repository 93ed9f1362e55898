//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
)

const (
	slowConsumers    = 1000
	slowPartitions   = 200      // that each of them reads, with one batch of 40 KiB in each
	slowBytesPerRead = 64 << 10 // once a second
)

// measureSlowConsumers measures synchronous producers with acks=all, first alone and then beside slow
// consumers of another topic. It fails if the node closes a consumer.
func measureSlowConsumers(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	wide, err := c.createWideTopic(ctx)
	if err != nil {
		return nil, err
	}
	figures, err := c.withTopic(ctx, loadPartitions, func(l *load) ([]figure, error) {
		var started atomic.Int64
		acked, err := synchronousWrites(loadPartitions).start(l)
		if err != nil {
			return nil, err
		}
		alone, err := c.throughput(l, d, acked.Load, 1)
		if err != nil {
			return nil, err
		}
		request := encode(wideFetchRequest(wide))
		for range slowConsumers {
			l.connect(c.nodes[0], func(c *conn) error { return consumeSlowly(l.ctx, c, request, &started) })
			time.Sleep(time.Second / slowConsumers) // Their reads are spread over the second.
		}
		for started.Load() < slowConsumers {
			if !clock.Sleep(l.ctx.Done(), 100*time.Millisecond) {
				return nil, context.Cause(l.ctx)
			}
		}
		beside, err := c.throughput(l, d, acked.Load, 1)
		if err != nil {
			return nil, err
		}
		return []figure{
			{"records/s alone", alone[0].value},
			{"records/s beside them", beside[0].value},
			{"% of the rate kept", 100 * beside[0].value / alone[0].value},
			{"resident MiB", beside[2].value},
		}, nil
	})
	if err != nil {
		return nil, err
	}
	return figures, c.deleteTopic(ctx, &topic{name: wide})
}

// createWideTopic creates and fills a topic whose only replicas are on the first node.
func (c *cluster) createWideTopic(ctx context.Context) (string, error) {
	c.topics++
	t := kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint("wide-", c.topics), NumPartitions: -1, ReplicationFactor: -1}
	var partitions []int32
	for p := range int32(slowPartitions) {
		partitions = append(partitions, p)
		t.ReplicaAssignment = append(t.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{0}})
	}
	var created kmsg.CreateTopicsResponse
	req := &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{t}}
	if err := c.callAdmin(ctx, req, &created); err != nil {
		return "", err
	}
	if err := kerr.ErrorForCode(created.Topics[0].ErrorCode); err != nil {
		return "", fmt.Errorf("creating %s: %w", t.Topic, err)
	}
	batch := encodeBatch(40, randomValue(1024))
	return t.Topic, c.retry(ctx, func() error {
		var resp kmsg.ProduceResponse
		if err := c.nodes[0].call(ctx, produceRequest(t.Topic, batch, partitions...), &resp); err != nil {
			return err
		}
		partitions = partitions[:0]
		for _, p := range resp.Topics[0].Partitions {
			if p.ErrorCode != 0 {
				partitions = append(partitions, p.Partition)
			}
		}
		if len(partitions) > 0 {
			return fmt.Errorf("%d partitions of %s took no records", len(partitions), t.Topic)
		}
		return nil
	})
}

func wideFetchRequest(topic string) *kmsg.FetchRequest {
	req, t := kmsg.NewPtrFetchRequest(), kmsg.FetchRequestTopic{Topic: topic}
	for p := range int32(slowPartitions) {
		position := kmsg.NewFetchRequestTopicPartition()
		position.Partition, position.PartitionMaxBytes = p, 1<<20
		t.Partitions = append(t.Partitions, position)
	}
	req.Version, req.MaxBytes, req.Topics = 11, 50<<20, []kmsg.FetchRequestTopic{t}
	return req
}

// consumeSlowly repeats a fetch, and reads a part of its reply every second. It counts its first reply in
// started.
func consumeSlowly(ctx context.Context, c *conn, request []byte, started *atomic.Int64) error {
	for first := true; ; first = false {
		if _, err := c.Write(request); err != nil {
			return err
		}
		var size int32
		if err := binary.Read(c.reader, binary.BigEndian, &size); err != nil {
			return fmt.Errorf("a slow consumer got no reply: %w", err)
		}
		if first {
			started.Add(1)
		}
		c.frame = slices.Grow(c.frame[:0], slowBytesPerRead)
		for left := int(size); left > 0; left -= slowBytesPerRead {
			_, err := io.ReadFull(c.reader, c.frame[:min(left, slowBytesPerRead)])
			clock.Sleep(ctx.Done(), time.Second)
			if err := errors.Join(err, context.Cause(ctx)); err != nil {
				return fmt.Errorf("a slow consumer lost its reply: %w", err)
			}
		}
	}
}
