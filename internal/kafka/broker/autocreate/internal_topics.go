package autocreate

import (
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/coordinator/txnclient"
)

const keyMinISR = "min.insync.replicas"

// internalTopic is the configuration of a topic in which the brokers keep their own state.
type internalTopic struct {
	name                 string
	partitions           int32
	factor, segmentBytes int // factor is the replication factor
	minISR               int // 0: the cluster's default applies
	configs              map[string]string
	createdByTool        bool // No broker knows whether the cluster was smaller then.
}

func (c *Creator) internalTopics() []internalTopic {
	node := c.cfg.Node
	topics := []internalTopic{{
		name: "__consumer_offsets", partitions: int32(node.Int(setting.OffsetsTopicNumPartitions)),
		factor:       node.Int(setting.OffsetsTopicReplicationFactor),
		segmentBytes: node.Int(setting.OffsetsTopicSegmentBytes),
		configs:      map[string]string{"cleanup.policy": "compact", "compression.type": "producer"},
	}, {
		name: txnclient.StateTopic, partitions: int32(node.Int(setting.TransactionStateLogNumPartitions)),
		factor:       node.Int(setting.TransactionStateLogReplicationFactor),
		minISR:       node.Int(setting.TransactionStateLogMinISR),
		segmentBytes: node.Int(setting.TransactionStateLogSegmentBytes),
		configs: map[string]string{
			"cleanup.policy": "compact", "compression.type": "uncompressed",
			"unclean.leader.election.enable": "false",
		},
	}, {
		name: meta.ShareStateTopic, partitions: int32(node.Int(setting.ShareCoordinatorStateTopicNumPartitions)),
		factor:       node.Int(setting.ShareCoordinatorStateTopicReplicationFactor),
		minISR:       node.Int(setting.ShareCoordinatorStateTopicMinISR),
		segmentBytes: node.Int(setting.ShareCoordinatorStateTopicSegmentBytes),
		// Retention is off: only sharepartition.StateCleaner deletes this topic's records.
		configs: map[string]string{
			"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1", "compression.type": "producer",
		},
	}}
	if c.cfg.TieredStorage {
		topics = append(topics, c.remoteMetadataTopic())
	}
	if node.SchemaRegistryListener != "" {
		topics = append(topics, c.schemasTopic())
	}
	return topics
}

// createRequest returns the topic's CreateTopics entry. If lone is set, the topic gets one replica whatever
// is configured. Otherwise it asks for the configured replication factor, and the controller refuses the
// request until enough brokers have registered.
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

// assignAllTo makes one broker the only replica of a new topic. The controller could otherwise choose one
// that has registered in the meantime, and no broker adds replicas to a topic that it does not hold.
func assignAllTo(topic *kmsg.CreateTopicsRequestTopic, broker meta.NodeID) {
	if topic.NumPartitions <= 0 { // The controller decides what that means.
		return
	}
	for partition := range topic.NumPartitions {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{
			Partition: partition, Replicas: []int32{int32(broker)},
		})
	}
	topic.NumPartitions, topic.ReplicationFactor = -1, -1
}

// isLoneNode reports whether this node runs in KRaft mode, and neither the metadata nor the configuration
// shows a second broker or a second controller. Fenced brokers are counted too. The configuration is checked
// because the first node of a larger cluster may be running before the others have registered.
func (c *Creator) isLoneNode() bool {
	if n := c.cfg.Node; len(n.Voters) > 1 || len(n.BootstrapServers) > 1 || n.ZooKeeper != nil {
		return false
	}
	img := c.cfg.Image()
	return len(slices.Collect(img.Brokers())) <= 1 && len(slices.Collect(img.Controllers())) <= 1
}

// remoteMetadataTopic returns the configuration of __remote_log_metadata.
func (c *Creator) remoteMetadataTopic() internalTopic {
	settingOr := c.cfg.Node.MetadataTopicSetting
	const defaultMinISR = 2
	factor := settingOr("replication.factor", 3)
	return internalTopic{
		name: tiering.MetadataTopic, partitions: int32(settingOr("num.partitions", 50)), factor: factor,
		minISR: settingOr("min.isr", min(defaultMinISR, factor)),
		configs: map[string]string{
			"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1",
			"remote.storage.enable": "false", "unclean.leader.election.enable": "false",
		},
	}
}

// schemasTopic returns the configuration of _schemas. Each record is synced, so that no id is assigned again
// after a power cut. Retention is off, so that a mistaken cleanup.policy deletes nothing.
func (c *Creator) schemasTopic() internalTopic {
	factor := c.cfg.Node.Int(setting.OffsetsTopicReplicationFactor)
	return internalTopic{
		name: schemalog.Topic, partitions: 1, factor: factor, minISR: min(2, max(factor-1, 1)),
		configs: map[string]string{
			"cleanup.policy": "compact", "retention.ms": "-1", "retention.bytes": "-1", "flush.messages": "1",
			"unclean.leader.election.enable": "false",
		},
	}
}
