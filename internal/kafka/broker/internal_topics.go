package broker

import (
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config/setting"
)

const keyMinISR = "min.insync.replicas"

// internalTopic is the configuration of a topic in which the brokers keep their own state.
type internalTopic struct {
	name                 string
	partitions           int32
	factor, segmentBytes int
	minISR               int // 0: the cluster's default applies
	configs              map[string]string
}

func (b *Broker) internalTopics() []internalTopic {
	node := b.cfg.Node
	topics := []internalTopic{{
		name: offsetsTopic, partitions: b.cfg.OffsetsPartitions, factor: int(b.cfg.OffsetsReplication),
		segmentBytes: node.Int(setting.OffsetsTopicSegmentBytes),
		configs:      map[string]string{"cleanup.policy": "compact", "compression.type": "producer"},
	}, {
		name: transactionsTopic, partitions: b.cfg.TransactionPartitions,
		factor:       node.Int(setting.TransactionStateLogReplicationFactor),
		minISR:       node.Int(setting.TransactionStateLogMinISR),
		segmentBytes: node.Int(setting.TransactionStateLogSegmentBytes),
		configs: map[string]string{
			"cleanup.policy": "compact", "compression.type": "uncompressed",
			"unclean.leader.election.enable": "false",
		},
	}, {
		name: shareTopic, partitions: int32(node.Int(setting.ShareCoordinatorStateTopicNumPartitions)),
		factor:       node.Int(setting.ShareCoordinatorStateTopicReplicationFactor),
		minISR:       node.Int(setting.ShareCoordinatorStateTopicMinISR),
		segmentBytes: node.Int(setting.ShareCoordinatorStateTopicSegmentBytes),
		// Only sharepartition.StateCleaner deletes its records.
		configs: map[string]string{
			"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1", "compression.type": "producer",
		},
	}}
	if b.remote != nil {
		topics = append(topics, b.remoteMetadataTopic())
	}
	return topics
}

// createRequest returns the topic's CreateTopics entry. A lone node gets one replica whatever is configured.
// A cluster never gets fewer than configured: the controller refuses until enough brokers have registered.
func (t internalTopic) createRequest(lone bool) kmsg.CreateTopicsRequestTopic {
	if lone {
		t.factor, t.minISR = 1, min(t.minISR, 1)
	}
	configs := maps.Clone(t.configs)
	if t.minISR > 0 {
		configs[keyMinISR] = strconv.Itoa(t.minISR)
	}
	if t.segmentBytes > 0 {
		configs["segment.bytes"] = strconv.Itoa(t.segmentBytes)
	}
	out := kmsg.NewCreateTopicsRequestTopic()
	out.Topic, out.NumPartitions, out.ReplicationFactor = t.name, t.partitions, int16(t.factor)
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		out.Configs = append(out.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: new(configs[key])})
	}
	return out
}

// isLoneNode reports that neither metadata nor configuration shows a second broker or a second controller.
// Fenced brokers count. The configuration matters because the first of several nodes may be up alone.
func (b *Broker) isLoneNode() bool {
	if c := b.cfg.Node; len(c.Voters) > 1 || len(c.BootstrapServers) > 1 || c.ZooKeeper != nil {
		return false
	}
	img := b.Image()
	return len(slices.Collect(img.Brokers())) <= 1 && len(slices.Collect(img.Controllers())) <= 1
}
