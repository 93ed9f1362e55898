//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/bench/slow"
	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/test/launch"
)

// apacheTuning is what Apache's nodes get in the rows with a delay. Kalda's keep their defaults.
const apacheTuning = `socket.send.buffer.bytes=%d
socket.receive.buffer.bytes=-1
replica.socket.receive.buffer.bytes=-1
replica.fetch.max.bytes=16777216
replica.fetch.response.max.bytes=33554432
num.replica.fetchers=4
controller.quorum.fetch.max.bytes=8388608
controller.quorum.fetch.snapshot.max.bytes=8388608
add.partitions.to.txn.retry.backoff.ms=2
`

// newMachine prepares the delays that the rows need. It may start the program again, as slow.New does.
func newMachine(ctx context.Context, o *options, rows []row) (*slow.Machine, error) {
	if !slices.ContainsFunc(rows, func(r row) bool { return r.delayed }) {
		return new(slow.Machine), nil
	}
	// Nothing can be downloaded from within the namespace.
	env, err := launch.New(ctx, o.kalda)
	if err != nil {
		return nil, err
	}
	if o.apache != "" && o.baseline == "" {
		_, err = env.Jars(o.apache)
	}
	_ = env.Close() // It has started nothing.
	if err != nil {
		return nil, err
	}
	return slow.New(slices.ContainsFunc(rows, func(r row) bool { return r.conditions.Sync > 0 }))
}

// farListeners returns the settings with which the other nodes reach n over the link.
func (c *cluster) farListeners(n *node) string {
	voters := launch.List(c.nodes, func(n *node) string {
		return fmt.Sprint(n.ID, "@", slow.FarHost, ":", n.ControllerPort)
	})
	return fmt.Sprintf("listeners=PLAINTEXT://0.0.0.0:%[1]d,CONTROLLER://0.0.0.0:%[2]d\n"+
		"advertised.listeners=PLAINTEXT://%[3]s:%[1]d,CONTROLLER://%[3]s:%[2]d\n"+
		"controller.quorum.voters=%[4]s\n", n.Port, n.ControllerPort, slow.FarHost, voters)
}

// fromAfar returns the node as a client at the other end of the link reaches it, if the cluster has a link.
func (c *cluster) fromAfar(n *node) *node {
	if !c.delayed {
		return n
	}
	return &node{Kafka: n.Kafka, addr: fmt.Sprint(slow.FarHost, ":", n.Port), tls: n.tls}
}

// nearAddress returns the address on loopback for one that a node advertises.
func nearAddress(address string) string {
	return strings.Replace(address, slow.FarHost, "127.0.0.1", 1)
}

// withoutDelays speeds up what prepares a measurement or cleans up after it.
func (c *cluster) withoutDelays() (restore func()) { return c.machine.Apply(slow.Conditions{}) }

// settleLink leaves the nodes idle after a set-up without delays. A Kalda follower remembers its shortest
// round trip for up to 3 s, and cannot notice a longer one under a bulk load.
func (c *cluster) settleLink(ctx context.Context) {
	if c.conditions.RoundTrip > 0 {
		clock.Sleep(ctx.Done(), 3*time.Second)
	}
}

// measureMixedLoad is the one warm-up of all rows with a delay. It runs their kinds of load together. A JVM
// compiles what is called often, so most requests are small.
func measureMixedLoad(ctx context.Context, c *cluster, d time.Duration) ([]figure, error) {
	return c.withTopic(ctx, widePartitions, func(l *load) ([]figure, error) {
		if err := c.startTransactions(l, 2, new(timings)); err != nil {
			return nil, err
		}
		bulk := bulkWrites(widePartitions)
		bulk.conns, bulk.records = 1, consumeBatchRecords
		if _, err := bulk.start(l); err != nil {
			return nil, err
		}
		for leader, partitions := range l.led {
			l.connect(leader, func(c *conn) error { return c.rereadTail(l.name, partitions[0]) })
		}
		acked, err := synchronousWrites(widePartitions).start(l)
		if err != nil {
			return nil, err
		}
		return c.throughput(l, d, acked.Load, 1)
	})
}

// rereadTail fetches the latest records of a partition, up to 200 times a second.
func (c *conn) rereadTail(topic string, partition int32) error {
	req, position := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.Version, position.Partition, position.PartitionMaxBytes = 11, partition, consumeFetchBytes
	for {
		req.Topics = []kmsg.FetchRequestTopic{
			{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{position}},
		}
		var resp kmsg.FetchResponse
		if err := errors.Join(c.call(req, &resp), kerr.ErrorForCode(resp.ErrorCode)); err != nil {
			return err
		}
		position.FetchOffset = max(0, resp.Topics[0].Partitions[0].HighWatermark-1)
		time.Sleep(5 * time.Millisecond)
	}
}
