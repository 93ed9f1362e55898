package clustertest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Produce writes values to a partition with acks=all, and waits until all are acknowledged.
func (c *Cluster) Produce(topic string, partition int32, values ...string) {
	c.t.Helper()
	client := c.Producer()
	defer client.Close()
	defer time.AfterFunc(Patience, client.Close).Stop() // a context does not end an idempotent write
	var records []*kgo.Record
	for _, v := range values {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(v)})
	}
	c.must(client.ProduceSync(c.t.Context(), records...).FirstErr())
}

// Consume returns the values of Records.
func (c *Cluster) Consume(topic string, partition int32) (values []string) {
	c.t.Helper()
	for _, r := range c.Records(topic, partition) {
		values = append(values, string(r.Value))
	}
	return values
}

// Records returns what a read_committed consumer sees of a partition, up to its last stable offset.
func (c *Cluster) Records(topic string, partition int32) (records []*kgo.Record) {
	c.t.Helper()
	c.Eventually(func(ctx context.Context) (err error) {
		records, err = c.Leader(topic, partition).read(ctx, topic, partition)
		return err
	})
	return records
}

func (n *Node) read(ctx context.Context, topic string, partition int32) (records []*kgo.Record, err error) {
	const earliest, latest = -2, -1
	t, errTopic := n.describe(ctx, topic)
	next, errStart := n.listOffset(ctx, topic, partition, earliest)
	end, errEnd := n.listOffset(ctx, topic, partition, latest)
	if err := errors.Join(errTopic, errStart, errEnd); err != nil {
		return nil, err
	}
	for next < end {
		req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes, req.IsolationLevel = partition, next, 1<<20, 1
		req.Topics = []kmsg.FetchRequestTopic{{TopicID: t.TopicID}}
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
		resp, err := req.RequestWith(ctx, n)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			return nil, err
		}
		var fetched kgo.FetchPartition
		fetched, next = kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
			Offset: next, IsolationLevel: kgo.ReadCommitted(), Topic: topic, Partition: partition,
		}, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil {
			return nil, fmt.Errorf("fetching offset %d from %s: %w", p.FetchOffset, n.Host, fetched.Err)
		}
		records = append(records, fetched.Records...)
	}
	return records, nil
}

func (n *Node) listOffset(
	ctx context.Context, topic string, partition int32, timestamp int64,
) (int64, error) {
	req, p := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp, req.IsolationLevel = partition, timestamp, 1
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic}}
	req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	resp, err := req.RequestWith(ctx, n)
	if err != nil {
		return 0, err
	}
	listed := resp.Topics[0].Partitions[0]
	return listed.Offset, kerr.ErrorForCode(listed.ErrorCode)
}
