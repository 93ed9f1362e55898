//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// growthFactor is how many times as much state the second run of a growth row has.
const growthFactor = 10

// growth measures how a node's cost grows with one kind of state: it runs a load on a new node, and then a
// larger one on another.
type growth struct {
	size int // of the smaller run
	// prepare, if set, runs before the measurement.
	prepare func(g *growthRun) error
	load    func(g *growthRun) error
}

var growthRows = map[string]growth{
	"growth-groups":    {size: 2000, load: (*growthRun).groups},
	"growth-offsets":   {size: 500, prepare: (*growthRun).createOffsetTopics, load: (*growthRun).offsets},
	"growth-producers": {size: 2000, load: (*growthRun).producers},
	"growth-aborts":    {size: 1000, load: (*growthRun).aborts},
}

// growthProperties put all state on one coordinator shard, which looks for expired offsets once in a run.
const growthProperties = `offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
offsets.retention.check.interval.ms=20000
group.initial.rebalance.delay.ms=0
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
`

// growthRun is one load on one node.
type growthRun struct {
	*cluster
	ctx    context.Context
	conn   *conn
	size   int
	topics []*topic
}

// cost is what a node has used.
type cost struct {
	cpu     time.Duration
	written int64 // bytes, to files and sockets
}

func (c *cluster) cost() (cost, error) {
	cpu, errCPU := c.cpu()
	written, err := c.sumProc("io", "wchar:", 0)
	return cost{cpu, written}, errors.Join(errCPU, err)
}

func (g growth) row(name string) row {
	return row{name: name, nodes: 1, rounds: 1, partitions: 1, measure: g.measure}
}

func (g growth) measure(ctx context.Context, c *cluster, _ time.Duration) ([]figure, error) {
	small, err := g.run(ctx, c, g.size)
	if err != nil {
		return nil, err
	}
	large, err := g.run(ctx, c, growthFactor*g.size)
	return []figure{
		{"small CPU ms", milliseconds(small.cpu)},
		{"large CPU ms", milliseconds(large.cpu)},
		{"CPU growth", float64(large.cpu) / float64(small.cpu)},
		{"small KiB written", float64(small.written) / 1024},
		{"large KiB written", float64(large.written) / 1024},
		{"bytes growth", float64(large.written) / float64(small.written)},
	}, err
}

func (g growth) run(ctx context.Context, c *cluster, size int) (cost, error) {
	if err := c.renew(ctx, growthProperties); err != nil {
		return cost{}, err
	}
	run := &growthRun{cluster: c, ctx: ctx, size: size}
	err := run.addTopic(1)
	if err == nil && g.prepare != nil {
		err = g.prepare(run)
	}
	if err == nil {
		run.conn, err = c.nodes[0].dial(ctx)
	}
	if err != nil {
		return cost{}, err
	}
	before, errBefore := c.cost()
	if err := g.load(run); err != nil {
		return cost{}, fmt.Errorf("size %d: %w", size, err)
	}
	after, errAfter := c.cost()
	return cost{after.cpu - before.cpu, after.written - before.written}, errors.Join(errBefore, errAfter)
}

func (g *growthRun) addTopic(partitions int32) error {
	t, err := g.createTopic(g.ctx, partitions)
	if err != nil {
		return err
	}
	g.topics = append(g.topics, t)
	return g.awaitReplicated(g.ctx, t)
}

// renew starts the nodes again without their data, and with further properties.
func (c *cluster) renew(ctx context.Context, properties string) error {
	c.remove()
	for _, n := range c.nodes {
		if err := errors.Join(n.AppendConfig(properties), n.Format()); err != nil {
			return err
		}
	}
	return c.start(ctx)
}
