package kafkaquery

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
)

// BytesPerOffset returns the mean size of an offset on the leaders' disks. Each range is a whole log.
func (c *Cluster) BytesPerOffset(
	ctx context.Context, logs []Range,
) (map[ident.TopicPartition]float64, error) {
	ranges := map[ident.TopicPartition]Range{}
	for _, r := range logs {
		ranges[r.TopicPartition] = r
	}
	sizes := map[ident.TopicPartition]float64{}
	var mu sync.Mutex
	partitions := slices.Collect(maps.Keys(ranges))
	err := scatter(partitions, c.leaderOf, func(leader meta.NodeID, led []ident.TopicPartition) error {
		req := &kmsg.DescribeLogDirsRequest{Topics: logDirsTopics(led)}
		tags.Set(&req.UnknownTags, tags.RemoteTier, nil)
		resp, err := req.RequestWith(ctx, c.broker(leader))
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		for _, dir := range resp.Dirs {
			for _, t := range dir.Topics {
				for _, p := range t.Partitions {
					r := ranges[ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}]
					tiers, _ := tags.GetTiers(&p.UnknownTags)
					if local := r.End - max(r.Start, tiers.LocalStart); local > 0 && !p.IsFuture {
						sizes[r.TopicPartition] = float64(p.Size) / float64(local)
					}
				}
			}
		}
		return kerr.FromWire(resp.ErrorCode)
	})
	return sizes, err
}
