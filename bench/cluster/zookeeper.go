//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/zkclient"
	"github.com/kalda/kalda/test/launch"
)

// useZooKeeper starts a ZooKeeper server and configures the brokers for it. The server is Kalda's for both kinds
// of brokers, so that only the brokers differ.
func (c *cluster) useZooKeeper(o *options) error {
	c.zooKeeper = o.env.NewZooKeeper(c.kind+"-zookeeper", launch.Kalda, 0)
	return errors.Join(c.zooKeeper.Configure("tickTime=3000"), c.zooKeeper.Start(), launch.Each(c.nodes, func(n *node) error {
		return n.ConfigureZKMode(c.zooKeeper.Address(), serverProperties+"auto.create.topics.enable=false\n"+c.settings)
	}))
}

// adminNode returns the node that Metadata names as the controller. In ZooKeeper mode no other one creates or
// deletes topics.
func (c *cluster) adminNode(ctx context.Context) (*node, error) {
	m, err := c.nodes[0].metadata(ctx)
	if err != nil || m.ControllerID < 0 {
		return nil, errors.Join(errors.New("found no controller"), err)
	}
	return c.node(m.ControllerID), nil
}

func (c *cluster) callAdmin(ctx context.Context, req kmsg.Request, resp kmsg.Response) error {
	n, err := c.adminNode(ctx)
	if err != nil {
		return err
	}
	return n.call(ctx, req, resp)
}

// takeover kills the controller of a cluster with that many partitions, each of which it holds a replica of.
type takeover int

func (n takeover) measure(ctx context.Context, c *cluster, _ time.Duration) ([]figure, error) {
	topics, err := c.createPartitions(ctx, int(n))
	if err != nil {
		return nil, err
	}
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.name
	}
	session := zkclient.Open(zkclient.Config{Servers: []string{c.zooKeeper.Address()}})
	defer session.Close()
	victim, err := c.adminNode(ctx)
	if err := errors.Join(err, session.WaitConnected(ctx)); err != nil {
		return nil, err
	}
	if err := victim.Kill(); err != nil {
		return nil, err
	}
	cpuBefore, err := c.cpu()
	start := time.Now()
	// This is what the expiry of its session does, without the wait.
	ephemerals := []string{"/controller", fmt.Sprint("/brokers/ids/", slices.Index(c.nodes, victim))}
	if err := errors.Join(err, session.DeleteAll(ctx, ephemerals)); err != nil {
		return nil, err
	}
	// Asking about all topics is costly, so one stands for them until it is ready.
	for _, asked := range [][]string{names[len(names)-1:], names} {
		for err := c.checkTakenOver(ctx, asked); err != nil; err = c.checkTakenOver(ctx, asked) {
			if !clock.Sleep(ctx.Done(), 10*time.Millisecond) {
				return nil, errors.Join(err, context.Cause(ctx))
			}
		}
	}
	took := time.Since(start)
	cpu, errCPU := c.cpu()
	memory, errMemory := c.residentMiB()
	return []figure{
		{"takeover ms", milliseconds(took)}, {"CPU ms", milliseconds(cpu - cpuBefore)}, {"resident MiB", memory},
	}, errors.Join(errCPU, errMemory)
}

// checkTakenOver checks that each survivor names a live leader and ISR for every partition, and that it serves
// those that it leads in their new leader epoch.
func (c *cluster) checkTakenOver(ctx context.Context, topics []string) error {
	dead := func(id int32) bool { return id < 0 || !c.nodes[id].Running() }
	for id, n := range c.nodes {
		if dead(int32(id)) {
			continue
		}
		m, err := n.metadata(ctx, topics...)
		if err != nil {
			return err
		}
		req := &kmsg.ListOffsetsRequest{Version: 4, ReplicaID: -1}
		for _, t := range m.Topics {
			if len(t.Partitions) != partitionsPerTopic {
				return fmt.Errorf("node %d lists %d partitions of %s", id, len(t.Partitions), *t.Topic)
			}
			led := kmsg.ListOffsetsRequestTopic{Topic: *t.Topic}
			for _, p := range t.Partitions {
				if dead(p.Leader) || slices.ContainsFunc(p.ISR, dead) {
					return fmt.Errorf("%s-%d has leader %d and ISR %v", *t.Topic, p.Partition, p.Leader, p.ISR)
				}
				if int(p.Leader) == id {
					led.Partitions = append(led.Partitions, kmsg.ListOffsetsRequestTopicPartition{
						Partition: p.Partition, CurrentLeaderEpoch: p.LeaderEpoch, Timestamp: -2,
					})
				}
			}
			req.Topics = append(req.Topics, led)
		}
		if err := n.checkListOffsets(ctx, req); err != nil {
			return err
		}
	}
	return nil
}

func (n *node) checkListOffsets(ctx context.Context, req *kmsg.ListOffsetsRequest) error {
	var resp kmsg.ListOffsetsResponse
	if err := n.call(ctx, req, &resp); err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("%s-%d: %w", t.Topic, p.Partition, err)
			}
		}
	}
	return nil
}
