// Package txnclient carries the traffic between transaction coordinators and partition leaders: markers from
// the coordinator to the leaders, and verifications (KIP-890) from a leader to the coordinator. Whatever this
// broker leads itself is called directly.
package txnclient

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/coordinator/interbroker"
)

// StateTopic holds the coordinators' state. The leader of each partition is a coordinator.
const StateTopic = "__transaction_state"

// Codes gives the outcome for each partition of a request.
type Codes = func(topic string, partition int32) kerr.Code

// Config connects a Client to its broker. The functions call done once, on any goroutine.
type Config struct {
	interbroker.Config

	// WriteLocal appends a marker to a partition that this broker leads, and reports when it is committed.
	WriteLocal func(m *Marker, topic string, partition int32, done func(kerr.Code))
	// AddLocal passes a request to the coordinator on this broker.
	AddLocal func(in *txn.AddPartitions, done func(Codes))

	RetryBackoff time.Duration // add.partitions.to.txn.retry.backoff.ms
	RetryTimeout time.Duration // add.partitions.to.txn.retry.backoff.max.ms
}

// Client is safe for concurrent use, and only Close blocks for longer than maxLocalAppendWait.
type Client struct {
	cfg           Config
	markers       interbroker.Queue[markerItem]
	verifications interbroker.Queue[verifyItem]

	overdueMarkers atomic.Int32 // local appends that have outlasted maxLocalAppendWait
}

// New returns a Client that connects on demand. Its requests need no order: a partition has one attempt at a
// transaction's marker under way, and a producer's connection waits for its verification.
func New(cfg Config) *Client {
	return &Client{
		cfg:           cfg,
		markers:       interbroker.NewUnorderedQueue(cfg.Config, "txn-marker-sender", sendMarkers),
		verifications: interbroker.NewUnorderedQueue(cfg.Config, "txn-verifier", sendVerifications),
	}
}

// Close fails the requests in flight and closes the connections.
func (c *Client) Close() {
	c.markers.Close()
	c.verifications.Close()
}

// statePartition returns the partition whose leader coordinates a transactional id, or nil.
func statePartition(img *meta.Image, id string) *meta.Partition {
	t := img.Topic(StateTopic)
	if t == nil || len(t.Partitions) == 0 {
		return nil
	}
	return t.Partitions[record.Coordinator(id, int32(len(t.Partitions)))]
}

// results holds the codes of a response. A partition that was not answered counts as a network failure.
type results map[ident.TopicPartition]kerr.Code

func (r results) code(topic string, partition int32) kerr.Code {
	if code, ok := r[ident.TopicPartition{Topic: topic, Partition: partition}]; ok {
		return code
	}
	return kerr.NetworkException
}

// appendPartition adds a partition to the last entry if that is of the same topic.
func appendPartition(topics []record.TxnTopic, topic string, partition int32) []record.TxnTopic {
	if len(topics) == 0 || topics[len(topics)-1].Topic != topic {
		topics = append(topics, record.TxnTopic{Topic: topic})
	}
	last := &topics[len(topics)-1]
	last.Partitions = append(last.Partitions, partition)
	return topics
}

// groupByTopic names each topic once. Apache's brokers look topics up by name and would miss a second entry.
func groupByTopic(in []record.TxnTopic) (out []record.TxnTopic) {
	byName := func(a, b record.TxnTopic) int { return strings.Compare(a.Topic, b.Topic) }
	for _, t := range slices.SortedStableFunc(slices.Values(in), byName) {
		for _, n := range t.Partitions {
			out = appendPartition(out, t.Topic, n)
		}
	}
	return out
}
