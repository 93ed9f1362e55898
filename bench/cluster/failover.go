//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// probeInterval is the pause between a probe's writes, and so the resolution of the figure.
const probeInterval = 10 * time.Millisecond

// failover kills a node and measures the longest time for which a partition acknowledges no write. The
// partitions that the node follows count too: they stall until it leaves the ISR.
type failover struct {
	controller bool // kill the active controller; otherwise another node
	silent     bool // stop the process instead, so that its connections stay open
}

func (f failover) measure(ctx context.Context, c *cluster, _ time.Duration) ([]figure, error) {
	t, err := c.createTopic(ctx, loadPartitions)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(c.awaitReplicated(ctx, t), c.awaitQuiet(ctx, 250*time.Millisecond)); err != nil {
		return nil, err
	}
	silence, err := f.silence(ctx, c, t)
	return []figure{silence}, err
}

// silence probes one partition of each leader in each topic.
func (f failover) silence(ctx context.Context, c *cluster, topics ...*topic) (figure, error) {
	id, _, err := c.activeController(ctx)
	if err != nil {
		return figure{}, err
	}
	if !f.controller {
		id = (id + 1) % len(c.nodes)
	}
	victim, survivor := c.nodes[id], c.nodes[(id+1)%len(c.nodes)]
	if !slices.ContainsFunc(topics, func(t *topic) bool { return len(t.led[victim]) > 0 }) {
		return figure{}, fmt.Errorf("node %d leads no partition", id)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 2*time.Minute, errors.New("a partition did not recover"))
	defer cancel()
	var probes []*probe
	var running sync.WaitGroup
	var killed atomic.Bool
	for _, t := range topics {
		for _, partitions := range t.led {
			p := &probe{cluster: c, bootstrap: survivor, topic: t.name, partition: slices.Max(partitions)}
			p.watchLeader = f.silent
			probes = append(probes, p)
			running.Go(func() { p.run(ctx, &killed) })
		}
	}
	time.Sleep(time.Second) // The probes connect.
	if f.silent {
		err = victim.Signal(syscall.SIGSTOP)
		defer func() { _ = victim.Signal(syscall.SIGCONT) }() // The next start reports a crash.
	} else {
		err = victim.Kill()
	}
	killed.Store(true)
	running.Wait()
	var longest time.Duration
	for _, p := range probes {
		longest = max(longest, p.longestGap)
	}
	return figure{"silence ms", milliseconds(longest)}, errors.Join(err, context.Cause(ctx))
}

func (c *cluster) activeController(ctx context.Context) (id int, epoch int32, err error) {
	req := &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}}
	err = c.retry(ctx, func() error {
		var resp kmsg.DescribeQuorumResponse
		if err := c.nodes[0].call(ctx, req, &resp); err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return err
		}
		quorum := resp.Topics[0].Partitions[0]
		id, epoch = int(quorum.LeaderID), quorum.LeaderEpoch
		return kerr.ErrorForCode(quorum.ErrorCode)
	})
	return id, epoch, err
}
