//go:build linux

package main

import (
	"context"
	"time"
)

const partitionsPerTopic = 100

// manyPartitions measures what that many partitions cost when each holds a record and is idle.
type manyPartitions int

// createPartitions creates topics with n partitions in all, writes a record to each, and lets the nodes settle.
func (c *cluster) createPartitions(ctx context.Context, n int) (topics []*topic, err error) {
	topics = make([]*topic, n/partitionsPerTopic)
	for i := range topics {
		if topics[i], err = c.createTopic(ctx, partitionsPerTopic); err != nil {
			return nil, err
		}
	}
	if err := c.writeToAll(ctx, topics); err != nil {
		return nil, err
	}
	// Two such periods outlast the interval between checkpoints, the first of which syncs every new log.
	return topics, c.awaitQuiet(ctx, 3*time.Second)
}

func (n manyPartitions) measure(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	topics, err := c.createPartitions(ctx, int(n))
	if err != nil {
		return nil, err
	}
	cpu, err := c.cpuDuring(ctx, d)
	if err != nil {
		return nil, err
	}
	memory, err := c.residentMiB()
	if err != nil {
		return nil, err
	}
	const probedTopics = 5
	var probed []*topic
	for i := range probedTopics {
		probed = append(probed, topics[i*(len(topics)-1)/(probedTopics-1)])
	}
	silence, err := failover{}.silence(ctx, c, probed...)
	return []figure{{"resident MiB", memory}, {"idle CPU ms/s", milliseconds(cpu) / d.Seconds()}, silence}, err
}
