package zkview

import (
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkmeta"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/znode"
)

// brokerRecord gives the broker one nominal directory, so that meta.DirLost can mark its offline replicas.
func brokerRecord(id meta.NodeID, b znode.Broker) *record.RegisterBroker {
	r := zkmeta.BrokerRecord(id, b, NoEpoch)
	r.LogDirs = []meta.UUID{meta.DirUnassigned}
	return r
}

// OnLiveBrokers takes the brokers of an UpdateMetadata request. This broker always stays in the image.
func (v *View) OnLiveBrokers(live map[meta.NodeID]znode.Broker) {
	var recs []record.Metadata
	for b := range v.image.Brokers() {
		if _, ok := live[b.ID]; !ok && b.ID != v.cfg.Self {
			recs = append(recs, &record.UnregisterBroker{BrokerID: b.ID, BrokerEpoch: b.Epoch})
		}
	}
	for _, id := range slices.Sorted(maps.Keys(live)) {
		if id >= 0 && id != v.cfg.Self && !sameBroker(v.image.Broker(id), live[id]) {
			recs = append(recs, brokerRecord(id, live[id]))
		}
	}
	v.apply(recs...)
}

func sameBroker(old *meta.Broker, b znode.Broker) bool {
	return old != nil && old.Epoch == NoEpoch && old.Rack == b.Rack &&
		slices.EqualFunc(old.Endpoints, b.Endpoints, func(x meta.Endpoint, y record.EndPoint) bool {
			return x == meta.Endpoint{Name: y.Name, Host: y.Host, Port: y.Port, Protocol: y.Protocol}
		})
}

// IsNew reports whether the caller must read a topic's config and assignment before it applies a request that
// names the topic. No notification announces them.
func (v *View) IsNew(t Topic) bool {
	old := v.image.Topic(t.Name)
	return (old == nil || old.ID != t.ID) && isValid(t.Name, 0) && !t.isDeleted()
}

func (t Topic) isDeleted() bool {
	return slices.ContainsFunc(t.Partitions, func(p Partition) bool { return p.Leader == Deleting })
}

// OnUpdateMetadata takes one topic of an UpdateMetadata request. For a new topic, a is its assignment. The
// request may hold only some partitions, but keys and group ids are hashed by the number of all.
func (v *View) OnUpdateMetadata(t Topic, a znode.Assignment) {
	if t.isDeleted() {
		v.RemoveTopic(t.Name)
		return
	}
	if t.ID == (meta.UUID{}) || !isValid(t.Name, 0) || len(t.Partitions) == 0 ||
		v.belongsToAnother(t.ID, t.Name) {
		return
	}
	if v.IsNew(t) {
		v.addTopic(t, a)
	}
	known := v.image.Topic(t.Name)
	count := int32(len(known.Partitions))
	var recs []record.Metadata
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if !isValid(t.Name, p.Number) {
			continue
		}
		for ; count <= p.Number; count++ {
			recs = append(recs, zkmeta.PartitionRecord(znode.Assignment{TopicID: t.ID}, count, nil))
		}
		if !p.matches(known.Partition(p.Number)) {
			recs = append(recs, p.record(t.ID))
		}
		v.adoptISR(t, p)
	}
	v.apply(recs...)
}

func (v *View) addTopic(t Topic, a znode.Assignment) {
	if old := v.image.Topic(t.Name); old != nil {
		// Nothing says that the topic was deleted and not merely given a new id, so its offsets stay.
		v.removeKeepingConfig(old)
		v.delta.Deleted = v.delta.Deleted[:len(v.delta.Deleted)-1]
	}
	recs, err := zkmeta.TopicRecords(t.Name, a, nil)
	if err != nil || a.TopicID != t.ID {
		recs = []record.Metadata{&record.Topic{Name: t.Name, TopicID: t.ID}}
	}
	v.apply(recs...)
}

// RemoveTopic takes a deleted topic out of the image. Its replicas stay until StopReplica.
func (v *View) RemoveTopic(name string) {
	if t := v.image.Topic(name); t != nil {
		v.removeKeepingConfig(t)
		v.dropUnusedConfig(name)
	}
}

func (v *View) removeKeepingConfig(t *meta.Topic) {
	entity := znode.Entity{Type: znode.Topics, Name: t.Name}
	config := zkmeta.EntityConfig(v.image, entity)
	v.apply(&record.RemoveTopic{TopicID: t.ID})
	recs, _ := zkmeta.EntityRecords(v.image, entity, config) // A topic's values are not parsed.
	v.apply(recs...)
}

func (v *View) dropUnusedConfig(topic string) {
	if v.assigned[topic] == nil && v.image.Topic(topic) == nil {
		v.OnSettings([]string{TopicConfigPath(topic)}, nil)
	}
}

func (p *Partition) matches(old *meta.Partition) bool {
	return old != nil && old.Leader == p.Leader && old.LeaderEpoch == p.LeaderEpoch &&
		old.PartitionEpoch == p.PartitionEpoch && slices.Equal(old.Replicas, p.Replicas) &&
		slices.Equal(old.ISR, p.ISR) && len(p.Offline) == 0 && !slices.Contains(old.Dirs, meta.DirLost)
}

func (p *Partition) record(topic meta.UUID) *record.Partition {
	r := &record.Partition{
		TopicID: topic, PartitionID: p.Number, Replicas: p.Replicas, ISR: p.ISR,
		Leader: max(p.Leader, meta.NoNode), LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
		Directories: make([]meta.UUID, len(p.Replicas)),
	}
	for i, id := range p.Replicas {
		if slices.Contains(p.Offline, id) {
			r.Directories[i] = meta.DirLost
		}
	}
	return r
}
