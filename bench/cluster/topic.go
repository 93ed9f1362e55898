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

// loadPartitions is the size of a topic that is put under load.
const loadPartitions = 4

// widePartitions is the size of a topic that gives each leader several partitions.
const widePartitions = 12

// topic has a replica of every partition on every node.
type topic struct {
	name string
	led  map[*node][]int32 // partitions by leader
}

// withTopic runs a measurement on a new topic. It then deletes the topic and waits until the nodes are quiet,
// so that they neither hold disk space nor disturb the next side.
func (c *cluster) withTopic(
	ctx context.Context, partitions int32, measure func(*load) ([]figure, error),
) ([]figure, error) {
	t, err := c.createTopic(ctx, partitions)
	if err != nil {
		return nil, err
	}
	if err := c.awaitReplicated(ctx, t); err != nil {
		return nil, err
	}
	if partitions > partitionsPerTopic {
		if err := errors.Join(c.awaitFirstSync(ctx, t, partitions), c.awaitQuiet(ctx, time.Second)); err != nil {
			return nil, err
		}
	}
	c.settleLink(ctx)
	l := newLoad(ctx, t)
	l.clients.Go(func() { l.guardDisk(c.nodes[0].Data) })
	figures, err := measure(l)
	l.stop()
	if err != nil {
		return nil, err
	}
	if err := c.checkInSync(ctx, t); err != nil { // the figures would be those of fewer replicas
		return nil, err
	}
	return figures, c.deleteTopic(ctx, t)
}

// deleteTopic deletes a topic, and waits until its files are gone and the nodes are quiet.
func (c *cluster) deleteTopic(ctx context.Context, t *topic) error {
	restore := c.withoutDelays()
	defer restore()
	var resp kmsg.DeleteTopicsResponse
	req := &kmsg.DeleteTopicsRequest{Version: 3, TopicNames: []string{t.name}, TimeoutMillis: 60_000}
	if err := c.callAdmin(ctx, req, &resp); err != nil {
		return err
	}
	err := kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) { // An election repeats the request.
		return fmt.Errorf("deleting %s: %w", t.name, err)
	}
	return errors.Join(c.awaitDeleted(ctx, t), c.awaitQuiet(ctx, 250*time.Millisecond))
}

// awaitFirstSync waits until every replica has written its leader epochs. Kalda does that with a new log's
// first sync, and spreads those over several checkpoints.
func (c *cluster) awaitFirstSync(ctx context.Context, t *topic, partitions int32) error {
	return c.retryEvery(ctx, time.Second, func() error {
		for _, n := range c.nodes {
			for p := range partitions {
				path := filepath.Join(n.Data, fmt.Sprint(t.name, "-", p), "leader-epoch-checkpoint")
				if info, err := os.Stat(path); err != nil || info.Size() == 0 {
					return errors.Join(err, fmt.Errorf("%s has not been written", path))
				}
			}
		}
		return nil
	})
}

// awaitDeleted waits until no node has a folder of the topic.
func (c *cluster) awaitDeleted(ctx context.Context, t *topic) error {
	return c.retryEvery(ctx, 100*time.Millisecond, func() error {
		for _, n := range c.nodes {
			left, err := filepath.Glob(filepath.Join(n.Data, t.name+"-*"))
			if err != nil || len(left) > 0 {
				return errors.Join(err, fmt.Errorf("%s still has %d folders of %s", n.Name, len(left), t.name))
			}
		}
		return nil
	})
}

// defaultRetainedGB is what retention leaves of a topic under a bulk load, over all its replicas. It is more
// than the kernel keeps unwritten, so the load does reach the disk.
const defaultRetainedGB = 9

func (c *cluster) createTopic(ctx context.Context, partitions int32) (*topic, error) {
	restore := c.withoutDelays()
	defer restore()
	const retainedSegments = 36
	replicas := int64(min(partitions, widePartitions)) * int64(len(c.nodes))
	c.topics++
	t := &topic{name: fmt.Sprint("bench-", c.topics)}
	req := &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: t.name, NumPartitions: partitions, ReplicationFactor: int16(len(c.nodes)),
		Configs: []kmsg.CreateTopicsRequestTopicConfig{
			{Name: "min.insync.replicas", Value: new(fmt.Sprint(len(c.nodes)/2 + 1))},
			{Name: "retention.bytes", Value: new(fmt.Sprint(c.retainedBytes / replicas))},
			{Name: "segment.bytes", Value: new(fmt.Sprint(c.retainedBytes / retainedSegments))},
		},
	}}}
	if c.flushEveryWrite {
		req.Topics[0].Configs = append(req.Topics[0].Configs,
			kmsg.CreateTopicsRequestTopicConfig{Name: "flush.messages", Value: new("1")})
	}
	var resp kmsg.CreateTopicsResponse
	if err := c.callAdmin(ctx, req, &resp); err != nil {
		return nil, err
	}
	// The name is new, but a broker repeats the request if a busy disk has caused an election meanwhile.
	if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return nil, fmt.Errorf("creating %s: %w", t.name, err)
	}
	return t, nil
}

// awaitReplicated waits until every replica of the topic holds a record.
func (c *cluster) awaitReplicated(ctx context.Context, t *topic) error {
	restore := c.withoutDelays()
	defer restore()
	batch := encodeBatch(1, make([]byte, 100))
	return c.retry(ctx, func() error {
		if err := c.checkInSync(ctx, t); err != nil {
			return err
		}
		for leader, partitions := range t.led {
			var resp kmsg.ProduceResponse
			if err := leader.call(ctx, produceRequest(t.name, batch, partitions...), &resp); err != nil {
				return err
			}
			for _, p := range resp.Topics[0].Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					return fmt.Errorf("producing to %s-%d: %w", t.name, p.Partition, err)
				}
			}
		}
		return nil
	})
}

// checkInSync checks that all replicas are in sync, and updates t.led.
func (c *cluster) checkInSync(ctx context.Context, t *topic) error {
	m, err := c.nodes[0].metadata(ctx, t.name)
	if err != nil {
		return err
	}
	t.led = map[*node][]int32{}
	for _, p := range m.Topics[0].Partitions {
		if p.Leader < 0 || len(p.ISR) < len(c.nodes) {
			return fmt.Errorf("%s-%d has leader %d and ISR %v", t.name, p.Partition, p.Leader, p.ISR)
		}
		leader := c.node(p.Leader)
		t.led[leader] = append(t.led[leader], p.Partition)
	}
	return kerr.ErrorForCode(m.Topics[0].ErrorCode)
}

func (n *node) metadata(ctx context.Context, topics ...string) (*kmsg.MetadataResponse, error) {
	req := &kmsg.MetadataRequest{Version: 8, Topics: []kmsg.MetadataRequestTopic{}}
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp := new(kmsg.MetadataResponse)
	return resp, n.call(ctx, req, resp)
}
