package broker

import (
	"math"
	"time"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// defaultTopic is Kafka's defaults, for a Broker that nobody gave a configuration.
func defaultTopic(map[string]string) config.TopicConfig {
	const week = 7 * 24 * 3600_000
	return config.TopicConfig{
		CleanupDelete: true, CompressionType: "producer", GzipLevel: -1, LZ4Level: 9, ZstdLevel: 3,
		MaxMessageBytes: 1048588, MaxDecompressedBytes: 1 << 30,
		TimestampBeforeMaxMs: math.MaxInt64, TimestampAfterMaxMs: 3600_000,
		SegmentBytes: 1 << 30, SegmentMs: week, SegmentIndexBytes: 10 << 20, IndexIntervalBytes: 4096,
		FlushMessages: math.MaxInt64, FlushMs: math.MaxInt64, RetentionBytes: -1, RetentionMs: week,
		DeleteRetentionMs:  24 * 3600_000,
		MaxCompactionLagMs: math.MaxInt64, MinCleanableDirtyRatio: 0.5, FileDeleteDelayMs: 60_000,
		MinInsyncReplicas: 1,
	}
}

// defaultShareGroup is the same for a share group.
func defaultShareGroup(map[string]string, config.Dynamic) config.ShareConfig {
	return config.ShareConfig{Lock: 30 * time.Second, Deliveries: 5, Locks: 2000, Renew: true, Reset: "latest"}
}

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
