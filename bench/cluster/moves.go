//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
)

const (
	pacedPartitions = 12       // of a topic for p99During
	movedRecords    = 64 << 10 // of 1 KiB, in each partition
)

// throttle is the bytes per second at which replicas are moved.
type throttle int

// measureMoves measures how long a producer waits for its acknowledgements: first in a quiet cluster, then
// while kalda balance gives an empty broker its share of that producer's topic.
func (rate throttle) measureMoves(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	topic, err := c.createUnevenTopic(ctx, pacedPartitions, 2)
	if err != nil {
		return nil, err
	}
	client, err := c.newProducer(topic)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	if err := fillUnevenTopic(ctx, client); err != nil {
		return nil, err
	}
	syscall.Sync() // The quiet phase must not wait for the writeback of that data.
	if err := c.awaitQuiet(ctx, time.Second); err != nil {
		return nil, err
	}
	quiet, err := p99During(ctx, client, func() error {
		clock.Sleep(ctx.Done(), d)
		return context.Cause(ctx)
	})
	if err != nil {
		return nil, err
	}
	start := time.Now()
	moving, err := p99During(ctx, client, func() error {
		env := c.nodes[0].Env
		return env.Run("", nil, env.Kalda, "balance", "--bootstrap-server", c.nodes[0].addr,
			"--execute", "--max-disk-percent", "99", "--throttle", fmt.Sprint(rate))
	})
	if err != nil {
		return nil, err
	}
	took := time.Since(start)
	req := &kmsg.DeleteTopicsRequest{Version: 3, TopicNames: []string{topic}, TimeoutMillis: 60_000}
	return []figure{
		{"p99 ms without moves", milliseconds(quiet)},
		{"p99 ms during moves", milliseconds(moving)},
		{"p99 during / without", float64(moving) / float64(quiet)},
		{"s for the moves", took.Seconds()},
	}, c.callAdmin(ctx, req, new(kmsg.DeleteTopicsResponse))
}

// javaBackoff is the pause of Apache's producer before it retries or asks for metadata again.
const javaBackoff = 100 * time.Millisecond

// newProducer returns a client that is near every node.
func (c *cluster) newProducer(topic string, options ...kgo.Opt) (*kgo.Client, error) {
	dialer := kgo.DialTLSConfig(c.nodes[0].tls)
	if c.delayed {
		dialer = kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, nearAddress(address))
		})
	}
	return kgo.NewClient(append(options, kgo.SeedBrokers(c.nodes[0].addr), dialer,
		kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(javaBackoff),
		kgo.RetryBackoffFn(func(int) time.Duration { return javaBackoff }))...)
}

// createUnevenTopic creates a topic with one or two replicas of each partition, and none on the third node.
func (c *cluster) createUnevenTopic(ctx context.Context, partitions int32, replicas int) (string, error) {
	c.topics++
	t := kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint("uneven-", c.topics), NumPartitions: -1, ReplicationFactor: -1}
	for p := range partitions {
		nodes := []int32{p % 2, 1 - p%2}
		t.ReplicaAssignment = append(t.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: nodes[:replicas]})
	}
	var created kmsg.CreateTopicsResponse
	req := &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{t}}
	if err := c.callAdmin(ctx, req, &created); err != nil {
		return "", err
	}
	return t.Topic, kerr.ErrorForCode(created.Topics[0].ErrorCode)
}

func fillUnevenTopic(ctx context.Context, client *kgo.Client) error {
	var first kgo.FirstErrPromise
	value := randomValue(1024)
	for i := range int32(pacedPartitions * movedRecords) {
		client.Produce(ctx, &kgo.Record{Partition: i % pacedPartitions, Value: value}, first.Promise())
	}
	return first.Err()
}

// p99During produces 1,000 records a second until work returns. It does not wait for one acknowledgement
// before it sends the next record, so a stall counts for every record that it delays.
func p99During(ctx context.Context, client *kgo.Client, work func() error) (time.Duration, error) {
	var (
		mu      sync.Mutex
		samples []time.Duration
		failed  error
	)
	done, value := make(chan error, 1), randomValue(100)
	go func() { done <- work() }()
	for i, start := int32(0), time.Now(); len(done) == 0; i++ {
		time.Sleep(time.Duration(i)*time.Millisecond - time.Since(start))
		sent := time.Now()
		client.Produce(ctx, &kgo.Record{Partition: i % pacedPartitions, Value: value}, func(_ *kgo.Record, err error) {
			mu.Lock()
			defer mu.Unlock()
			samples = append(samples, time.Since(sent))
			if err != nil {
				failed = err
			}
		})
	}
	err := errors.Join(<-done, client.Flush(ctx))
	mu.Lock()
	defer mu.Unlock()
	if err = errors.Join(err, failed); err != nil || len(samples) == 0 {
		return 0, err
	}
	slices.Sort(samples)
	return samples[len(samples)*99/100], nil
}
