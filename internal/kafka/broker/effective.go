package broker

import (
	"strconv"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/tiering"
)

// dynamic is what an image holds for this broker and for all brokers.
func (b *Broker) dynamic(img *meta.Image) config.Dynamic {
	return config.Dynamic(img.BrokerConfigs(b.cfg.NodeID))
}

// topicConfig is the effective configuration of a topic by an image: its own values, then the broker's
// dynamic ones, then the file's. What is set and not valid is passed over.
func (b *Broker) topicConfig(img *meta.Image, topic string) config.TopicConfig {
	own := img.Config(meta.ConfigTopic, topic)
	if b.cfg.Node == nil {
		return b.cfg.Topic(own)
	}
	c, err := b.cfg.Node.Topic(own, b.dynamic(img))
	if err != nil {
		b.log.Warn("configs of a topic were passed over", "topic", topic, "reason", err)
	}
	// Apache Kafka and earlier releases create this topic without the key. The broker's default would delete
	// the state of idle share groups.
	if _, ok := own["retention.bytes"]; !ok && topic == shareTopic {
		c.RetentionBytes = -1
	}
	if topic == tiering.MetadataTopic {
		// Local segments are deleted on the strength of its records, so those must survive a power cut.
		if c.FlushMessages = 1; own["retention.bytes"] == "" {
			c.RetentionBytes = -1
		}
	}
	if meta.IsInternalTopic(topic) || topic == tiering.MetadataTopic { // As in Apache Kafka, they stay local.
		c.Tiering = config.TopicTiering{}
	}
	if c.Tiering.Unavailable {
		b.log.Error("the topic uses tiered storage (remote.storage.enable=true), which is off on this broker. "+
			"Its replicas here keep their records, but neither lead nor follow. "+
			"The broker does not start again until it has tiered storage, or the topic is reassigned", "topic", topic)
	}
	return c
}

// configsChanged tells whether a delta may change the configuration of every topic: a broker key gives
// topics their defaults.
func (b *Broker) configsChanged(d *meta.Delta) bool {
	if d.Snapshot {
		return true
	}
	for _, name := range []string{"", strconv.Itoa(int(b.cfg.NodeID))} {
		if _, ok := d.Configs[meta.ConfigResource{Kind: meta.ConfigBroker, Name: name}]; ok {
			return true
		}
	}
	return false
}

// applySettings takes over the broker's own keys that may change while it runs, of those that nobody looks up
// when they are needed.
func (b *Broker) applySettings(img *meta.Image, d *meta.Delta) {
	if b.cfg.Node == nil || !b.configsChanged(d) {
		return
	}
	now := b.cfg.Node.With(b.dynamic(img))
	b.env.ProducerExpiryMs.Store(now.Int64(setting.ProducerIDExpirationMs))
	b.applyReplicationSettings(now)
	if b.remote != nil {
		b.remote.ApplySettings(now)
	}
	b.recoveryThreads = now.Int(setting.NumRecoveryThreadsPerDataDir)
}

// noteIdle warns of configs that were set and have no effect in this release, each key once: nothing is
// accepted in silence that doesn't act. Only the image's goroutine calls it.
func (b *Broker) noteIdle(img *meta.Image, d *meta.Delta) {
	for res := range d.Configs {
		if res.Kind == meta.ConfigBroker && res.Name != "" && res.Name != strconv.Itoa(int(b.cfg.NodeID)) {
			continue
		}
		for name := range img.Config(res.Kind, res.Name) {
			if !b.cfg.Node.Idle(config.Resource(res.Kind), name) || b.idle[name] {
				continue
			}
			if b.idle == nil {
				b.idle = map[string]bool{}
			}
			b.idle[name] = true
			b.log.Warn("a config was set that has no effect while this release runs", "key", name, "resource", res.Name)
		}
	}
}
