package broker

import (
	"math"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// PartitionConfig returns the configuration for the replicas of a topic.
func (b *Broker) PartitionConfig(img *meta.Image, topic string) *partition.Config {
	c := b.TopicConfig(img, topic)
	cfg := partition.NewConfig(c)
	cfg.Codec.MaxBytes = b.cfg.UnpackBytes
	if b.cfg.UnpackBytes <= 0 { // Without a memory limit, a topic that allows large batches may expand them.
		cfg.Codec.MaxBytes = int(min(max(minDecompressionLimit, 8*int64(c.MaxMessageBytes)), math.MaxInt32))
	}
	return cfg
}

// minDecompressionLimit is the size to which any batch may decompress if the node has no memory limit.
const minDecompressionLimit = 256 << 20
