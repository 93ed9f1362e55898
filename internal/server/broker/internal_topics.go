package broker

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
)

const (
	keyMinISR = "min.insync.replicas"
	// growthRetryPause follows each request that grows an internal topic, so that the next one is planned on
	// metadata that shows its effect.
	growthRetryPause = 2 * time.Second
)

// internalTopic is how a coordinator's topic is configured.
type internalTopic struct {
	name                 string
	partitions           int32
	factor, segmentBytes int
	minISR               int // 0: the cluster's default applies
	configs              map[string]string
}

func (b *Broker) internalTopics() []internalTopic {
	setting := func(key string, fallback int) int {
		if b.cfg.Node == nil {
			return fallback
		}
		return b.cfg.Node.Int(key)
	}
	return []internalTopic{{
		name: offsetsTopic, partitions: b.cfg.OffsetsPartitions, factor: int(b.cfg.OffsetsReplication),
		segmentBytes: setting("offsets.topic.segment.bytes", 0),
		configs:      map[string]string{"cleanup.policy": "compact", "compression.type": "producer"},
	}, {
		name: transactionsTopic, partitions: b.cfg.TransactionPartitions,
		factor:       setting("transaction.state.log.replication.factor", 3),
		minISR:       setting("transaction.state.log.min.isr", 0),
		segmentBytes: setting("transaction.state.log.segment.bytes", 0),
		configs: map[string]string{
			"cleanup.policy": "compact", "compression.type": "uncompressed",
			"unclean.leader.election.enable": "false",
		},
	}, {
		name: shareTopic, partitions: int32(setting("share.coordinator.state.topic.num.partitions", 50)),
		factor:       setting("share.coordinator.state.topic.replication.factor", 3),
		minISR:       setting("share.coordinator.state.topic.min.isr", 0),
		segmentBytes: setting("share.coordinator.state.topic.segment.bytes", 0),
		// Only pruneShares deletes its records.
		configs: map[string]string{
			"cleanup.policy": "delete", "retention.ms": "-1", "compression.type": "producer",
		},
	}}
}

// creation describes the topic to the controller. A lone node gets one replica whatever is configured. A
// cluster never gets fewer than configured: the controller refuses until enough brokers have registered.
func (t internalTopic) creation(lone bool) kmsg.CreateTopicsRequestTopic {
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
	if c := b.cfg.Node; c != nil && (len(c.Voters) > 1 || len(c.BootstrapServers) > 1 || c.ZooKeeper != nil) {
		return false
	}
	img := b.Image()
	return len(slices.Collect(img.Brokers())) <= 1 && len(slices.Collect(img.Controllers())) <= 1
}

func (b *Broker) scheduleGrowth() {
	select {
	case b.checkGrowth <- struct{}{}:
	default:
	}
}

// growInternalTopics raises the topics that a lone node created to their configuration as brokers join. The
// leader of each topic's first partition does so with ordinary admin requests, because the settings are the
// brokers' and the controller may be Apache's.
func (b *Broker) growInternalTopics() {
	topics := b.internalTopics()
	for wake, retry := b.checkGrowth, (<-chan time.Time)(nil); ; {
		select {
		case <-b.stop:
			return
		case <-wake:
		case <-retry:
		}
		wake, retry = b.checkGrowth, nil
		for _, t := range topics {
			req := t.nextGrowthStep(b.Image(), b.cfg.NodeID)
			if req == nil {
				continue
			}
			b.creating.log.Info("raising an internal topic to its configured replication", "topic", t.name,
				"replicas", t.factor, "request", kmsg.NameForKey(req.Key()))
			answered := make(chan struct{})
			b.toController(req, func(kmsg.Response) { close(answered) })
			select {
			case <-b.stop:
				return
			case <-answered:
			}
			wake, retry = nil, time.After(growthRetryPause)
		}
	}
}

// nextGrowthStep returns the request that self should send, or nil. min.insync.replicas is raised last, when
// all replicas are in sync, so that writes do not stop while they catch up.
func (t internalTopic) nextGrowthStep(img *meta.Image, self meta.NodeID) kmsg.Request {
	topic := img.Topic(t.name)
	if first := topic.Partition(0); first == nil || first.Leader != self {
		return nil
	}
	if assignments := img.GrowReplicas(topic, t.factor); len(assignments) > 0 {
		return reassignmentRequest(t.name, assignments)
	}
	short := func(p *meta.Partition) bool { return len(p.ISR) < max(t.factor, t.minISR) }
	if t.minISR <= 1 || img.Config(meta.ConfigTopic, t.name)[keyMinISR] != "1" ||
		slices.ContainsFunc(topic.Partitions, short) {
		return nil
	}
	resource := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: keyMinISR, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(strconv.Itoa(t.minISR))},
		},
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version, req.Resources = 1, append(req.Resources, resource)
	return req
}

func reassignmentRequest(topic string, assignments []meta.Assignment) kmsg.Request {
	t := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: topic}
	for _, a := range assignments {
		p := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: a.Partition}
		for _, id := range a.Replicas {
			p.Replicas = append(p.Replicas, int32(id))
		}
		t.Partitions = append(t.Partitions, p)
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest() // Every controller serves version 0.
	req.Topics = append(req.Topics, t)
	return req
}
