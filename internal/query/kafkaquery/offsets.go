package kafkaquery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
)

func topicOf(p ident.TopicPartition) string { return p.Topic }

// The special timestamps of Offsets.
const (
	Latest   = -1 // the high watermark
	Earliest = -2
)

func (c *Cluster) leaderOf(p ident.TopicPartition) meta.NodeID {
	if t := c.Image().Topic(p.Topic); t != nil && t.Partition(p.Partition) != nil {
		return t.Partition(p.Partition).Leader
	}
	return meta.NoNode
}

// offlineError names the first of some partitions that have no leader, and counts the others.
func offlineError(offline []ident.TopicPartition) error {
	first := slices.MinFunc(offline, ident.TopicPartition.Compare)
	err := fmt.Errorf("%w: partition %d of %s is offline", kerr.LeaderNotAvailable, first.Partition, first.Topic)
	if len(offline) > 1 {
		err = fmt.Errorf("%w, and %d more", err, len(offline)-1)
	}
	return err
}

// Offsets returns each partition's first offset at or after a timestamp, or -1 if there is none. Partitions
// whose leaders did not answer are missing.
func (c *Cluster) Offsets(
	ctx context.Context, of []ident.TopicPartition, timestamp int64,
) (map[ident.TopicPartition]int64, error) {
	answers, err := c.listOffsets(ctx, of, timestamp, nil)
	offsets := make(map[ident.TopicPartition]int64, len(answers))
	for p, answer := range answers {
		offsets[p] = answer.Offset
	}
	return offsets, err
}

// listOffsets asks the leaders, and also for the timestamps of the offsets in timesOf.
func (c *Cluster) listOffsets(
	ctx context.Context, partitions []ident.TopicPartition, timestamp int64,
	timesOf map[ident.TopicPartition][]int64,
) (map[ident.TopicPartition]*kmsg.ListOffsetsResponseTopicPartition, error) {
	answers := make(map[ident.TopicPartition]*kmsg.ListOffsetsResponseTopicPartition, len(partitions))
	var mu sync.Mutex
	err := scatter(partitions, c.leaderOf, func(leader meta.NodeID, led []ident.TopicPartition) error {
		if leader == meta.NoNode {
			return offlineError(led)
		}
		req := kmsg.NewPtrListOffsetsRequest()
		for name, ofTopic := range groupBy(led, topicOf) {
			t := kmsg.ListOffsetsRequestTopic{Topic: name}
			for _, p := range ofTopic {
				ask := kmsg.NewListOffsetsRequestTopicPartition()
				ask.Partition, ask.Timestamp = p.Partition, timestamp
				if offsets := timesOf[p]; offsets != nil {
					tags.Set(&ask.UnknownTags, tags.RecordTimes, offsets)
				}
				t.Partitions = append(t.Partitions, ask)
			}
			req.Topics = append(req.Topics, t)
		}
		resp, err := req.RequestWith(ctx, c.broker(leader))
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		for _, t := range resp.Topics {
			for i, p := range t.Partitions {
				if err = cmp.Or(err, kerr.FromWire(p.ErrorCode)); p.ErrorCode == 0 {
					answers[ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = &t.Partitions[i]
				}
			}
		}
		return err
	})
	return answers, err
}
