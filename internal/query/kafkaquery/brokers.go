package kafkaquery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/obs"
)

// Broker is a registered broker with what it says about itself. A fenced one is not asked.
type Broker struct {
	*meta.Broker
	Err  error // why it did not answer
	Dirs []kmsg.DescribeLogDirsResponseDir

	// Recent rates per second, oldest first. Apache's brokers report none.
	RecordsIn, BytesIn, BytesOut []float64
}

// Brokers describes all brokers by id, with the sizes of their replicas. One that has replicas but no
// registration, like a dead broker in ZooKeeper mode, counts as fenced.
func (c *Cluster) Brokers(ctx context.Context) []*Broker {
	brokers, known := c.describeLogDirs(ctx, nil), map[meta.NodeID]bool{}
	for _, b := range brokers {
		known[b.ID] = true
	}
	for t := range c.Image().Topics() {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				if !known[id] {
					known[id], brokers = true, append(brokers, &Broker{Broker: &meta.Broker{ID: id, Fenced: true}})
				}
			}
		}
	}
	slices.SortFunc(brokers, func(a, b *Broker) int { return cmp.Compare(a.ID, b.ID) })
	return brokers
}

func (c *Cluster) describeLogDirs(ctx context.Context, topics []kmsg.DescribeLogDirsRequestTopic) []*Broker {
	var all []*Broker
	var wg sync.WaitGroup
	for registered := range c.Image().Brokers() {
		b := &Broker{Broker: registered}
		all = append(all, b)
		if b.Fenced {
			continue
		}
		wg.Go(func() {
			req := &kmsg.DescribeLogDirsRequest{Topics: topics}
			tags.Set(&req.UnknownTags, tags.Throughput, nil)
			tags.Set(&req.UnknownTags, tags.RemoteTier, nil)
			resp, err := req.RequestWith(ctx, c.broker(b.ID))
			b.Err = err
			if err == nil {
				samples, _ := tags.Get(&resp.UnknownTags, tags.Throughput)
				rates := obs.Rates(samples, 3)
				b.Err, b.Dirs = kerr.FromWire(resp.ErrorCode), resp.Dirs
				b.RecordsIn, b.BytesIn, b.BytesOut = rates[0], rates[1], rates[2]
			}
		})
	}
	wg.Wait()
	return all
}

// Sizes returns the size of each partition's largest replica.
func (c *Cluster) Sizes(
	ctx context.Context, partitions []ident.TopicPartition,
) (map[ident.TopicPartition]int64, error) {
	byBroker, err := c.ReplicaSizes(ctx, partitions)
	sizes := map[ident.TopicPartition]int64{}
	for _, replicas := range byBroker {
		for p, size := range replicas {
			sizes[p] = max(sizes[p], size)
		}
	}
	return sizes, err
}

// Tiers returns the two tiers of those partitions that are tiered and whose leaders answer.
func (c *Cluster) Tiers(
	ctx context.Context, partitions []ident.TopicPartition,
) map[ident.TopicPartition]tags.Tiers {
	all := map[ident.TopicPartition]tags.Tiers{}
	for _, b := range c.describeLogDirs(ctx, logDirsTopics(partitions)) {
		for _, dir := range b.Dirs {
			for _, t := range dir.Topics {
				for _, p := range t.Partitions {
					name := ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}
					if tiers, ok := tags.GetTiers(&p.UnknownTags); ok && c.leaderOf(name) == b.ID {
						all[name] = tiers
					}
				}
			}
		}
	}
	return all
}

func logDirsTopics(partitions []ident.TopicPartition) []kmsg.DescribeLogDirsRequestTopic {
	topics := []kmsg.DescribeLogDirsRequestTopic{}
	for name, ofTopic := range groupBy(partitions, topicOf) {
		t := kmsg.DescribeLogDirsRequestTopic{Topic: name}
		for _, p := range ofTopic {
			t.Partitions = append(t.Partitions, p.Partition)
		}
		topics = append(topics, t)
	}
	return topics
}

// ReplicaSizes returns the sizes of some partitions' replicas, for each broker that answers.
func (c *Cluster) ReplicaSizes(
	ctx context.Context, partitions []ident.TopicPartition,
) (map[meta.NodeID]map[ident.TopicPartition]int64, error) {
	sizes := map[meta.NodeID]map[ident.TopicPartition]int64{}
	var errs []error
	for _, b := range c.describeLogDirs(ctx, logDirsTopics(partitions)) {
		if b.Err != nil {
			errs = append(errs, fmt.Errorf("broker %d: %w", b.ID, b.Err))
		}
		if b.Err != nil || b.Fenced {
			continue
		}
		sizes[b.ID] = map[ident.TopicPartition]int64{}
		for p, size := range b.Replicas {
			sizes[b.ID][p] = max(sizes[b.ID][p], size)
		}
	}
	return sizes, errors.Join(errs...)
}

// Replicas iterates over the broker's replicas and their sizes.
func (b *Broker) Replicas(yield func(ident.TopicPartition, int64) bool) {
	for _, dir := range b.Dirs {
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				if !yield(ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}, p.Size) {
					return
				}
			}
		}
	}
}

// Quorum is the metadata quorum as its leader sees it.
type Quorum = kmsg.DescribeQuorumResponseTopicPartition

// Quorum describes the metadata quorum, under the node's identity. In ZooKeeper mode it returns nil.
func (c *Cluster) Quorum(ctx context.Context) (*Quorum, error) {
	if c.pool.quorum == nil {
		return nil, nil
	}
	return DescribeQuorum(ctx, c.pool.quorum)
}

// QuorumRequest returns a request for the state of the metadata quorum.
func QuorumRequest() *kmsg.DescribeQuorumRequest {
	return &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
	}}}
}

// DescribeQuorum asks the active controller, or a broker that forwards to it.
func DescribeQuorum(ctx context.Context, controller kmsg.Requestor) (*Quorum, error) {
	resp, err := QuorumRequest().RequestWith(ctx, controller)
	switch {
	case err != nil:
		return nil, err
	case resp.ErrorCode != 0:
		return nil, kerr.FromWire(resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return nil, errNoPartition
	}
	q := &resp.Topics[0].Partitions[0]
	if q.ErrorCode != 0 {
		return nil, kerr.FromWire(q.ErrorCode)
	}
	return q, nil
}

var errNoPartition = errors.New("the response lacks the requested partition")
