//go:build linux

package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/bench/batches"
	"github.com/kalda/kalda/test/launch"
)

// serverProperties let deleted records leave the disk soon.
const serverProperties = `auto.create.topics.enable=false
log.segment.bytes=67108864
log.retention.check.interval.ms=1000
log.segment.delete.delay.ms=100
`

// sourceListeners add a listener for the tools, which can move to the other end of the link.
const sourceListeners = `listeners=PLAINTEXT://%s,CONTROLLER://%s,TOOLS://%s:%d
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,TOOLS:PLAINTEXT
`

const (
	topicPartitions = 12
	batchRecords    = 64
	recordBytes     = 1024
)

// node is a cluster of one Kalda node.
type node struct {
	*launch.Kafka
	client *kgo.Client
	admin  *kadm.Client
}

func (b *benchmark) startNodes() error {
	b.source = &node{Kafka: b.NewKafka("source", launch.Kalda, 1)}
	b.destination = &node{Kafka: b.NewKafka("destination", launch.Kalda, 1)}
	b.destination.ClusterID = "ZGVzdGluYXRpb24tMDAwMQ"
	b.toolPort = b.Port()
	return errors.Join(b.source.create(b.listeners(b.source.Host)), b.destination.create(""))
}

func (b *benchmark) listeners(toolHost string) string {
	s := b.source
	return fmt.Sprintf(sourceListeners, s.Address(), s.ControllerAddress(), toolHost, b.toolPort)
}

func (n *node) create(settings string) error {
	if err := n.ConfigureSingle(serverProperties + settings); err != nil {
		return err
	}
	return n.start()
}

// start also replaces the client, whose next write would fail on a connection to the earlier process.
func (n *node) start() (err error) {
	if n.client != nil {
		n.client.Close()
	}
	n.client, err = n.NewClient(kgo.MetadataMinAge(time.Second), kgo.RequestTimeoutOverhead(time.Minute))
	if err != nil {
		return err
	}
	n.admin = kadm.NewClient(n.client)
	return n.Start()
}

func (n *node) createTopics(partitions int32, topics ...string) error {
	for _, topic := range topics {
		if _, err := n.admin.CreateTopic(n.Env.Ctx, partitions, 1, nil, topic); err != nil {
			return fmt.Errorf("creating %s: %w", topic, err)
		}
	}
	return n.awaitLeaders(topics...)
}

func (n *node) awaitLeaders(topics ...string) error {
	return n.Await(func() error {
		_, err := n.countRecords(topics...)
		return err
	})
}

// countRecords includes those that were deleted.
func (n *node) countRecords(topics ...string) (sum int64, _ error) {
	ends, err := n.admin.ListEndOffsets(n.Env.Ctx, topics...)
	ends.Each(func(end kadm.ListedOffset) { sum += end.Offset })
	return sum, errors.Join(err, ends.Error())
}

// write appends one batch after another to all partitions, until they add up to at least that many MB.
func (n *node) write(topic string, partitions int32, atLeast float64) (written float64, _ error) {
	batch, err := batches.LZ4(batchRecords, recordBytes)
	if err != nil {
		return 0, err
	}
	described, err := n.admin.ListTopics(n.Env.Ctx, topic)
	if err != nil {
		return 0, err
	}
	t := kmsg.ProduceRequestTopic{Topic: topic, TopicID: described[topic].ID}
	for p := range partitions {
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{t}}
	for written == 0 || written < atLeast {
		resp, err := req.RequestWith(n.Env.Ctx, n.client.Broker(n.ID))
		if err != nil {
			return 0, err
		}
		for _, p := range resp.Topics[0].Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return 0, fmt.Errorf("writing to %s: %w", topic, err)
			}
			written += float64(len(batch)) / 1e6
		}
	}
	return written, nil
}

func (n *node) deleteRecords(topic string) error {
	ends, err := n.admin.ListEndOffsets(n.Env.Ctx, topic)
	if err != nil {
		return err
	}
	deleted, err := n.admin.DeleteRecords(n.Env.Ctx, ends.Offsets())
	return errors.Join(err, deleted.Error())
}

// awaitCopy waits until the destination has as many records as the source. Its pause does not grow as that of
// launch.Poll does, because it is timed.
func (b *benchmark) awaitCopy(tool *launch.Process, pause time.Duration, topics ...string) error {
	want, err := b.source.countRecords(topics...)
	if err != nil {
		return err
	}
	for began := time.Now(); ; time.Sleep(pause) {
		got, err := b.destination.countRecords(topics...)
		if err == nil && got == want {
			return nil
		}
		if got > want || !tool.Running() || b.Ctx.Err() != nil || time.Since(began) > launch.WaitLimit {
			return errors.Join(fmt.Errorf("%s has copied %d of %d records:\n%s", tool.Name, got, want, tool.LogTail()), err)
		}
	}
}
