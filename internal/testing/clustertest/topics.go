package clustertest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// CreateTopic creates a topic with configs of the form key=value, and waits until its partitions are led.
func (c *Cluster) CreateTopic(name string, partitions int32, factor int16, configs ...string) {
	c.t.Helper()
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: factor}
	c.create(t, configs)
	c.Leader(name, partitions-1)
}

// CreateTopicOn creates a topic with one partition on the given replicas, of which the first leads.
func (c *Cluster) CreateTopicOn(name string, replicas []int32, configs ...string) {
	c.t.Helper()
	c.create(kmsg.CreateTopicsRequestTopic{
		Topic: name, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}, configs)
	c.Leader(name, 0)
}

func (c *Cluster) create(t kmsg.CreateTopicsRequestTopic, configs []string) {
	c.t.Helper()
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, t)
	client := c.Client()
	defer client.Close()
	resp, err := req.RequestWith(c.t.Context(), client)
	c.must(err)
	c.must(kerr.ErrorForCode(resp.Topics[0].ErrorCode))
}

// Partition is a partition's metadata: leader, epoch, replicas, ISR and ELR.
type Partition = kmsg.DescribeTopicPartitionsResponseTopicPartition

// describe returns a topic as this broker sees it.
func (n *Node) describe(
	ctx context.Context, topic string,
) (*kmsg.DescribeTopicPartitionsResponseTopic, error) {
	if n.cluster.config.ZooKeepers > 0 {
		return n.describeByMetadata(ctx, topic)
	}
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: topic}}
	resp, err := req.RequestWith(ctx, n)
	if err != nil {
		return nil, err
	}
	return &resp.Topics[0], kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// AwaitPartition waits until a partition's metadata satisfies ok, and returns it. Brokers may disagree: the
// view with the highest leader epoch counts, and among those the leader's.
func (c *Cluster) AwaitPartition(topic string, partition int32, ok func(Partition) bool) (newest Partition) {
	c.t.Helper()
	c.Eventually(func(ctx context.Context) error {
		newest = Partition{LeaderEpoch: -1}
		for _, n := range c.Nodes {
			if n.Roles == Controller || n.Server() == nil {
				continue
			}
			t, err := n.describe(ctx, topic)
			if err != nil || int(partition) >= len(t.Partitions) {
				continue
			}
			p := t.Partitions[partition]
			if p.LeaderEpoch > newest.LeaderEpoch || p.LeaderEpoch == newest.LeaderEpoch && p.LeaderID == n.ID {
				newest = p
			}
		}
		if newest.LeaderEpoch < 0 {
			return fmt.Errorf("no broker describes %s-%d", topic, partition)
		}
		if !ok(newest) {
			return fmt.Errorf("%s has %+v", topic, newest)
		}
		return nil
	})
	return newest
}

// Leader waits until a running node leads the partition, and returns it.
func (c *Cluster) Leader(topic string, partition int32) *Node {
	c.t.Helper()
	return c.Node(c.AwaitPartition(topic, partition, func(p Partition) bool {
		return p.LeaderID >= 0 && c.Node(p.LeaderID).Server() != nil
	}).LeaderID)
}

// AwaitISR waits until the partition's ISR consists of exactly these nodes.
func (c *Cluster) AwaitISR(topic string, partition int32, ids ...int32) {
	c.t.Helper()
	c.AwaitPartition(topic, partition, func(p Partition) bool {
		return slices.Equal(slices.Sorted(slices.Values(p.ISR)), slices.Sorted(slices.Values(ids)))
	})
}

// AwaitConverged waits until all replicas of the partition are in sync and their segments hold the same
// bytes. It does not suit logs that retention or compaction has shortened, which replicas do independently.
func (c *Cluster) AwaitConverged(topic string, partition int32) {
	c.t.Helper()
	p := c.AwaitPartition(topic, partition, func(p Partition) bool { return len(p.ISR) == len(p.Replicas) })
	c.Eventually(func(context.Context) error {
		want, errWant := c.Node(p.Replicas[0]).Segments(topic, partition)
		for _, id := range p.Replicas[1:] {
			got, err := c.Node(id).Segments(topic, partition)
			if err != nil || !bytes.Equal(got, want) {
				return errors.Join(err, errWant, fmt.Errorf("%s-%d differs on node %d (%d bytes) and node %d (%d)",
					topic, partition, id, len(got), p.Replicas[0], len(want)))
			}
		}
		return errWant
	})
}

// Segments returns the contents of the node's segment files for a partition, one after the other.
func (n *Node) Segments(topic string, partition int32) (all []byte, err error) {
	for _, logDir := range n.config.LogDirs {
		dir := path.Join(logDir, fmt.Sprint(topic, "-", partition))
		entries, err := n.Disk.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, e := range entries {
			if path.Ext(e.Name()) != ".log" {
				continue
			}
			segment, err := vfs.ReadFile(n.Disk, path.Join(dir, e.Name()))
			if err != nil {
				return nil, err
			}
			all = append(all, segment...)
		}
	}
	return all, nil
}
