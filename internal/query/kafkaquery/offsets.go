package kafkaquery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
)

// Partition names a partition of a topic.
type Partition struct {
	Topic string
	Index int32
}

// Compare orders partitions by topic and index.
func (p Partition) Compare(other Partition) int {
	return cmp.Or(cmp.Compare(p.Topic, other.Topic), cmp.Compare(p.Index, other.Index))
}

func topicOf(p Partition) string { return p.Topic }

// The special timestamps of Offsets.
const (
	Latest   = -1 // the high watermark
	Earliest = -2
)

func (c *Cluster) leaderOf(p Partition) meta.NodeID {
	if t := c.Image().Topic(p.Topic); t != nil && t.Partition(p.Index) != nil {
		return t.Partition(p.Index).Leader
	}
	return meta.NoNode
}

// offlineError names the first of some partitions that have no leader, and counts the others.
func offlineError(offline []Partition) error {
	first := slices.MinFunc(offline, Partition.Compare)
	err := fmt.Errorf("%w: partition %d of %s is offline", kerr.LeaderNotAvailable, first.Index, first.Topic)
	if len(offline) > 1 {
		err = fmt.Errorf("%w, and %d more", err, len(offline)-1)
	}
	return err
}

// Offsets returns each partition's first offset at or after a timestamp, or -1 if there is none. Partitions
// whose leaders did not answer are missing.
func (c *Cluster) Offsets(ctx context.Context, of []Partition, timestamp int64) (map[Partition]int64, error) {
	answers, err := c.listOffsets(ctx, of, timestamp, nil)
	offsets := make(map[Partition]int64, len(answers))
	for p, answer := range answers {
		offsets[p] = answer.Offset
	}
	return offsets, err
}

// listOffsets asks the leaders, and also for the timestamps of the offsets in timesOf.
func (c *Cluster) listOffsets(
	ctx context.Context, partitions []Partition, timestamp int64, timesOf map[Partition][]int64,
) (map[Partition]*kmsg.ListOffsetsResponseTopicPartition, error) {
	answers := make(map[Partition]*kmsg.ListOffsetsResponseTopicPartition, len(partitions))
	var mu sync.Mutex
	err := scatter(partitions, c.leaderOf, func(leader meta.NodeID, led []Partition) error {
		if leader == meta.NoNode {
			return offlineError(led)
		}
		req := kmsg.NewPtrListOffsetsRequest()
		for name, ofTopic := range groupBy(led, topicOf) {
			t := kmsg.ListOffsetsRequestTopic{Topic: name}
			for _, p := range ofTopic {
				ask := kmsg.NewListOffsetsRequestTopicPartition()
				ask.Partition, ask.Timestamp = p.Index, timestamp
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
					answers[Partition{t.Topic, p.Partition}] = &t.Partitions[i]
				}
			}
		}
		return err
	})
	return answers, err
}
