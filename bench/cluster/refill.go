//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// refillBatches is the size of the topic that is copied: about 1.8 GB. That is several times what the
// followers' first responses hold, which are under way before the measurement begins.
const refillBatches = 3600

// refill gives the third node a replica of that many partitions, which the other two lead.
type refill int32

// measure takes the rate from the first bytes that arrive until the last, or for at most d.
func (n refill) measure(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	t, total, err := n.fill(ctx, c)
	if err != nil {
		return nil, err
	}
	c.settleLink(ctx)
	if err := touchFreePages(filepath.Dir(c.nodes[2].Data), 2*total); err != nil {
		return nil, err
	}
	if err := n.addReplicas(ctx, c, t); err != nil {
		return nil, err
	}
	var start time.Time
	var first, size int64
	err = c.retryEvery(ctx, probeInterval, func() (err error) {
		if size, err = c.nodes[2].logBytes(t); err != nil {
			return err
		}
		if first == 0 {
			start, first = time.Now(), size
		}
		if size < total && time.Since(start) < d {
			return fmt.Errorf("%d of %d bytes are copied", size, total)
		}
		return nil
	})
	rate := float64(size-first) / 1e6 / time.Since(start).Seconds()
	return []figure{{"MB/s", rate}}, errors.Join(err, c.deleteTopic(ctx, t))
}

// fill creates a topic with one replica of each partition, and returns how many bytes it wrote.
func (n refill) fill(ctx context.Context, c *cluster) (_ *topic, total int64, _ error) {
	restore := c.withoutDelays()
	defer restore()
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	name, err := c.createUnevenTopic(ctx, int32(n), 1)
	if err != nil {
		return nil, 0, err
	}
	bulk := bulkWrites(int32(n))
	batch := encodeBatch(bulk.records, randomValue(bulk.size))
	for partition := range int32(n) {
		p := probe{cluster: c, bootstrap: c.nodes[0], topic: name, partition: partition}
		request := encode(produceRequest(name, batch, partition))
		for range max(1, refillBatches/n) {
			if !p.write(ctx, request) {
				return nil, 0, fmt.Errorf("filling %s: %w", name, context.Cause(ctx))
			}
			total += int64(len(batch))
		}
	}
	return &topic{name: name}, total, nil
}

func (n refill) addReplicas(ctx context.Context, c *cluster, t *topic) error {
	moves := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: t.name}
	for p := range int32(n) {
		moves.Partitions = append(moves.Partitions,
			kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p, Replicas: []int32{p % 2, 2}})
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = append(req.Topics, moves)
	var resp kmsg.AlterPartitionAssignmentsResponse
	if err := errors.Join(c.callAdmin(ctx, req, &resp), kerr.ErrorForCode(resp.ErrorCode)); err != nil {
		return err
	}
	for _, p := range resp.Topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return fmt.Errorf("reassigning %s-%d: %w", t.name, p.Partition, err)
		}
	}
	return nil
}

// logBytes returns the size of the node's segments of a topic.
func (n *node) logBytes(t *topic) (int64, error) { return n.fileBytes(t.name+"-*", "*.log") }

// fileBytes returns the size of the node's files that match two patterns.
func (n *node) fileBytes(folders, files string) (sum int64, _ error) {
	paths, err := filepath.Glob(filepath.Join(n.Data, folders, files))
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return 0, err
		}
		sum += info.Size()
	}
	return sum, err
}
