package broker

import (
	"strconv"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/tiering"
)

// Dynamic returns the dynamic configs that an image holds for this broker and for all brokers.
func (b *Broker) Dynamic(img *meta.Image) config.Dynamic {
	return config.Dynamic(img.BrokerConfigs(b.cfg.NodeID))
}

// TopicConfig returns the effective configuration of a topic. Its own values take precedence over the
// broker's dynamic ones, and those over the configuration file. Invalid values are ignored with a warning.
func (b *Broker) TopicConfig(img *meta.Image, topic string) config.TopicConfig {
	own := img.Config(meta.ConfigTopic, topic)
	c, err := b.cfg.Node.Topic(own, b.Dynamic(img))
	if err != nil {
		b.log.Warn("ignoring invalid configs of a topic", "topic", topic, "reason", err)
	}
	// Apache Kafka and earlier releases create this topic without the key. The broker's default would delete
	// the state of idle share groups.
	if _, ok := own["retention.bytes"]; !ok && topic == shareTopic {
		c.RetentionBytes = -1
	}
	if topic == tiering.MetadataTopic {
		// Local segments are deleted once its records say that they are copied, so those records must survive a
		// power cut.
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

// BrokerConfigChanged reports whether a delta may change this broker's dynamic configs. Those give every
// topic its defaults.
func (b *Broker) BrokerConfigChanged(d *meta.Delta) bool {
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

// applyBrokerSettings passes changed dynamic configs to the components that keep a copy of them. Other
// components look them up on each use.
func (b *Broker) applyBrokerSettings(img *meta.Image, d *meta.Delta) {
	if !b.BrokerConfigChanged(d) {
		return
	}
	now := b.cfg.Node.With(b.Dynamic(img))
	b.env.ProducerExpiryMs.Store(now.Int64(setting.ProducerIDExpirationMs))
	b.applyReplicationSettings(now)
	if b.remote != nil {
		b.remote.ApplySettings(now)
	}
	b.recoveryThreads = now.Int(setting.NumRecoveryThreadsPerDataDir)
}

// WarnIneffective logs a warning, once for each key, for dynamic configs that are accepted but have no
// effect. Only the goroutine that applies images may call it.
func (b *Broker) WarnIneffective(img *meta.Image, d *meta.Delta) {
	for res := range d.Configs {
		if res.Kind == meta.ConfigBroker && res.Name != "" && res.Name != strconv.Itoa(int(b.cfg.NodeID)) {
			continue
		}
		for name := range img.Config(res.Kind, res.Name) {
			if !b.cfg.Node.Idle(config.Resource(res.Kind), name) || b.warnedKeys[name] {
				continue
			}
			if b.warnedKeys == nil {
				b.warnedKeys = map[string]bool{}
			}
			b.warnedKeys[name] = true
			b.log.Warn("a dynamic config is set that has no effect in this release", "key", name, "resource", res.Name)
		}
	}
}
