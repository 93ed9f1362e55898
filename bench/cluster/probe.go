//go:build linux

package main

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/clock"
)

// probe writes to one partition and follows its leader, without the backoff of a client library.
type probe struct {
	cluster   *cluster
	bootstrap *node
	topic     string
	partition int32
	// watchLeader abandons a write when the partition gets another leader. A silent node never fails it.
	watchLeader bool

	conn       *conn
	disconnect context.CancelFunc
	longestGap time.Duration // between two acknowledgements
}

// run returns once 100 writes have succeeded after the kill, so that a second stall is seen too.
func (p *probe) run(ctx context.Context, killed *atomic.Bool) {
	request := encode(produceRequest(p.topic, encodeBatch(1, randomValue(100)), p.partition))
	for last, left := time.Now(), 100; left > 0 && clock.Sleep(ctx.Done(), probeInterval); {
		if !p.write(ctx, request) {
			return
		}
		p.longestGap, last = max(p.longestGap, time.Since(last)), time.Now()
		if killed.Load() {
			left--
		}
	}
}

// write repeats a request until it is acknowledged. It returns false if ctx ends first.
func (p *probe) write(ctx context.Context, request []byte) bool {
	for {
		if p.conn != nil || p.connect(ctx) {
			if p.conn.produce(request) == nil {
				return true
			}
			p.disconnect()
			p.conn = nil
		}
		if !clock.Sleep(ctx.Done(), probeInterval) {
			return false
		}
	}
}

func (p *probe) connect(ctx context.Context) bool {
	leader := p.leader(ctx)
	if leader == nil {
		return false
	}
	ctx, disconnect := context.WithCancel(ctx)
	c, err := leader.dial(ctx)
	if err != nil {
		disconnect()
		return false
	}
	p.conn, p.disconnect = c, disconnect
	if p.watchLeader {
		go func() {
			for clock.Sleep(ctx.Done(), 2*probeInterval) {
				if p.leader(ctx) != leader {
					disconnect()
				}
			}
		}()
	}
	return true
}

// leader returns nil if the bootstrap node names none.
func (p *probe) leader(ctx context.Context) *node {
	m, err := p.bootstrap.metadata(ctx, p.topic)
	if err != nil {
		return nil
	}
	for _, partition := range m.Topics[0].Partitions {
		if partition.Partition == p.partition && partition.Leader >= 0 {
			return p.cluster.nodes[partition.Leader]
		}
	}
	return nil
}
