package broker

import (
	"slices"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/replication/hosting"
)

// ApplyImage creates, updates and removes this broker's replicas as img assigns them, and then publishes img.
// So a client that sees a leader can write to that leader at once, unless its disk has stalled. d is the
// change from the previous image. ApplyImage is called in the order of images, by one goroutine at a time.
func (b *Broker) ApplyImage(img *meta.Image, d *meta.Delta) {
	b.HostPartitions(img, d)
	b.Publish(img, d)
}

// HostPartitions creates, updates and removes the partitions that d names. It does not change the metadata
// that clients see; Publish does that.
func (b *Broker) HostPartitions(img *meta.Image, d *meta.Delta) {
	u := b.beginUpdate(img, d)
	table := b.state.Host.Table()
	if d.Snapshot {
		b.LogDirs().RenameCaseVariantsToStrays(img)
		u.Topics = slices.Collect(img.Topics())
		for t := range table.Topics() {
			if img.TopicByID(t.ID) == nil {
				u.Deleted = append(u.Deleted, t)
			}
		}
	} else {
		for id := range d.Topics {
			if t := img.TopicByID(id); t != nil {
				u.Topics = append(u.Topics, t)
			}
		}
		for _, t := range d.Deleted {
			if hosted := table.TopicByID(t.ID); hosted != nil {
				u.Deleted = append(u.Deleted, hosted)
			}
		}
	}
	b.state.Host.Apply(u)
	b.state.SharePartitions.RemoveTopics(u.Deleted)
}

// beginUpdate applies changed settings, and returns an update that changes no partition yet.
func (b *Broker) beginUpdate(img *meta.Image, d *meta.Delta) hosting.Update {
	b.state.NewestImage.Store(img)
	b.applyBrokerSettings(img, d)
	u := hosting.Update{
		Brokers: img, BrokersChanged: len(d.Brokers) > 0, RecoveryThreads: b.recoveryThreads,
		Config: func(topic string) *partition.Config { return b.settings.PartitionConfig(img, topic) },
	}
	b.applyTopicConfigs(&u, d)
	if u.TieringChanged {
		b.LogDirs().ScheduleAssignmentReport()
	}
	return u
}

// Publish makes img the metadata that requests are answered from, and informs the components that depend on
// what d has changed.
func (b *Broker) Publish(img *meta.Image, d *meta.Delta) {
	b.state.NewestImage.Store(img)
	gone := deletedTopics(b.Image(), img, d)
	b.topicCreator.NoteDeleted(gone.Topics) // before a request can find them missing
	b.mirrorFence.Lock()
	b.state.PublishedImage.Store(img)
	b.mirrorFence.Unlock()
	b.state.Quotas.ApplyImage(img, d)
	b.telemetry.ApplyImage(img, d)
	b.settings.WarnIneffectiveConfigs(img, d)
	if len(gone.Topics) > 0 {
		b.cfg.Groups.DeleteTopicOffsets(gone)
	}
	if b.cfg.Shares != nil && len(d.Deleted) > 0 {
		b.shareCleaner.DeleteStateOfDeletedTopics()
	}
	if !b.state.ShareGroupsEnabled() {
		b.state.SharePartitions.EndSessions()
	}
	if d.Snapshot || len(d.Topics)+len(d.Brokers)+len(d.Configs) > 0 {
		b.topicCreator.ScheduleGrowth()
	}
	if b.state.RemoteTier != nil && (d.Snapshot || len(d.Topics)+len(d.Deleted)+len(d.Configs) > 0) {
		b.state.RemoteTier.ScheduleRound()
	}
}

// onLead is called when this broker becomes the leader of a partition. If the partition holds a coordinator's
// state, onLead informs that coordinator.
func (b *Broker) onLead(l partition.Leadership) {
	switch topic := l.Topic(); {
	case topic == offsetsTopic:
		b.cfg.Groups.Lead(l.Number(), l.Epoch, l)
	case topic == transactionsTopic:
		b.cfg.Transactions.Lead(l.Number(), l.Epoch, l)
	case topic == shareTopic && b.cfg.Shares != nil:
		b.cfg.Shares.Lead(l.Number(), l.Epoch, l)
	}
}

// onResign is the counterpart of onLead for the end of a leadership.
func (b *Broker) onResign(l partition.Leadership) {
	switch topic := l.Topic(); {
	case topic == offsetsTopic:
		b.cfg.Groups.Resign(l.Number(), l.Epoch)
	case topic == transactionsTopic:
		b.cfg.Transactions.Resign(l.Number(), l.Epoch)
	case topic == shareTopic && b.cfg.Shares != nil:
		b.cfg.Shares.Resign(l.Number(), l.Epoch)
	}
}

func deletedTopics(old, img *meta.Image, d *meta.Delta) *group.TopicsDeleted {
	gone := &group.TopicsDeleted{}
	add := func(t *meta.Topic) {
		gone.Topics, gone.IDs = append(gone.Topics, t.Name), append(gone.IDs, t.ID)
	}
	if d.Snapshot {
		for t := range old.Topics() {
			if img.TopicByID(t.ID) == nil {
				add(t)
			}
		}
		return gone
	}
	for _, t := range d.Deleted {
		add(t)
	}
	return gone
}

// applyTopicConfigs gives changed configurations to the partitions that are already hosted, and notes those
// in u, which passes them on to their logs. Tiering.Unavailable is set while a topic uses tiered storage and
// this broker has none.
func (b *Broker) applyTopicConfigs(u *hosting.Update, d *meta.Delta) {
	applyConfig := func(t *partition.Topic) {
		cfg := u.Config(t.Name)
		for _, p := range t.Partitions {
			if p == nil {
				continue
			}
			old := p.Config()
			p.SetConfig(cfg)
			u.Reconfigured = append(u.Reconfigured, p)
			u.TieringChanged = u.TieringChanged || old.Tiering.Unavailable != cfg.Tiering.Unavailable
			if old.SyncEveryAppend != cfg.SyncEveryAppend {
				b.state.Host.Fetchers().Update(p)
			}
		}
	}
	table := b.state.Host.Table()
	if b.settings.BrokerConfigChanged(d) {
		for t := range table.Topics() {
			applyConfig(t)
		}
		return
	}
	for c := range d.Configs {
		if t := table.Topic(c.Name); t != nil && c.Kind == meta.ConfigTopic {
			applyConfig(t)
		}
	}
}

// applyBrokerSettings passes changed dynamic configs to the components that keep a copy of them. Other
// components look them up on each use.
func (b *Broker) applyBrokerSettings(img *meta.Image, d *meta.Delta) {
	if !b.settings.BrokerConfigChanged(d) {
		return
	}
	effective := b.cfg.Node.With(b.settings.Dynamic(img))
	b.state.Env.ProducerExpiryMs.Store(effective.Int64(setting.ProducerIDExpirationMs))
	b.applyReplicationSettings(effective)
	if b.state.RemoteTier != nil {
		b.state.RemoteTier.ApplySettings(effective)
	}
	b.recoveryThreads = effective.Int(setting.NumRecoveryThreadsPerDataDir)
}

// applyReplicationSettings applies the replication settings that can change while the broker runs.
func (b *Broker) applyReplicationSettings(s config.Scope) {
	b.state.LeaderThrottle.SetRate(s.Int64(setting.LeaderReplicationThrottledRate))
	b.followerThrottle.SetRate(s.Int64(setting.FollowerReplicationThrottledRate))
	b.state.Host.Fetchers().Resize(s.Int(setting.NumReplicaFetchers), !s.IsSet(setting.NumReplicaFetchers))
}
