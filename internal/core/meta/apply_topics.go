package meta

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/format/record"
)

func (b *imageBuilder) applyTopic(r *record.Topic) error {
	if b.img.Topic(r.Name) != nil || b.img.TopicByID(r.TopicID) != nil {
		return fmt.Errorf("%w: a topic with the name %s or the id %s already exists", ErrReplay, r.Name, r.TopicID)
	}
	b.putTopic(&Topic{Name: r.Name, ID: r.TopicID})
	if hasCollisionChars(r.Name) {
		writableMap(b, &b.img.collisionKeys).Set(collisionKey(r.Name), r.Name)
	}
	b.copiedTopics[r.TopicID] = struct{}{}
	return nil
}

func (b *imageBuilder) putTopic(t *Topic) {
	writableMap(b, &b.img.topics).Set(t.Name, t)
	writableMap(b, &b.img.topicIDs).Set(string(t.ID[:]), t)
	b.delta.Topics[t.ID] = struct{}{}
}

// writableTopic returns the builder's own copy of a topic, whose Partitions slice may be changed.
func (b *imageBuilder) writableTopic(id UUID) (*Topic, error) {
	t := b.img.TopicByID(id)
	if t == nil {
		return nil, fmt.Errorf("%w: no topic has the id %s", ErrReplay, id)
	}
	if _, ok := b.copiedTopics[id]; !ok {
		t = &Topic{
			Name: t.Name, ID: t.ID, Partitions: slices.Clone(t.Partitions), outOfOrder: maps.Clone(t.outOfOrder),
		}
		b.putTopic(t)
		b.copiedTopics[id] = struct{}{}
	}
	return t, nil
}

func (b *imageBuilder) applyRemoveTopic(r *record.RemoveTopic) error {
	t := b.img.TopicByID(r.TopicID)
	if t == nil {
		return fmt.Errorf("%w: no topic has the id %s", ErrReplay, r.TopicID)
	}
	writableMap(b, &b.img.topics).Delete(t.Name)
	writableMap(b, &b.img.topicIDs).Delete(string(t.ID[:]))
	if hasCollisionChars(t.Name) {
		writableMap(b, &b.img.collisionKeys).Delete(collisionKey(t.Name))
	}
	b.img.rememberIfTiered(t)
	b.removeConfigs(ConfigResource{ConfigTopic, t.Name})
	delete(b.delta.Topics, t.ID)
	delete(b.copiedTopics, t.ID)
	b.delta.Deleted = append(b.delta.Deleted, t)
	return nil
}

func (b *imageBuilder) applyPartition(r *record.Partition) error {
	t, err := b.writableTopic(r.TopicID)
	if err != nil {
		return err
	}
	if r.PartitionID < 0 {
		return fmt.Errorf("%w: topic %s has the negative partition %d", ErrReplay, t.Name, r.PartitionID)
	}
	p := &Partition{
		Replicas: r.Replicas, ISR: r.ISR, Adding: r.Adding, Removing: r.Removing,
		ELR: r.ELR, LastKnownELR: r.LastKnownELR, Dirs: r.Directories,
		Leader: r.Leader, LeaderEpoch: r.LeaderEpoch, PartitionEpoch: r.PartitionEpoch,
		Recovering: r.RecoveryState == recovering,
	}
	if err := p.fillDirs(); err != nil {
		return err
	}
	t.putPartition(r.PartitionID, p)
	return nil
}

// putPartition stores a partition. A migration from ZooKeeper writes a topic's partitions in hash order, so
// one that comes before its predecessors waits in t.outOfOrder until they arrive.
func (t *Topic) putPartition(index int32, p *Partition) {
	switch {
	case int(index) < len(t.Partitions):
		t.Partitions[index] = p
	case int(index) > len(t.Partitions):
		if t.outOfOrder == nil {
			t.outOfOrder = map[int32]*Partition{}
		}
		t.outOfOrder[index] = p
	default:
		for ; p != nil; p = t.outOfOrder[index] {
			t.Partitions = append(t.Partitions, p)
			delete(t.outOfOrder, index)
			index++
		}
		if len(t.outOfOrder) == 0 {
			t.outOfOrder = nil
		}
	}
}

// checkPartitionGaps fails if a changed topic still lacks a partition below its highest one.
func (b *imageBuilder) checkPartitionGaps() error {
	for id := range b.delta.Topics {
		if t := b.img.TopicByID(id); t != nil && len(t.outOfOrder) > 0 {
			return fmt.Errorf("%w: topic %s lacks partition %d but has higher ones",
				ErrReplay, t.Name, len(t.Partitions))
		}
	}
	return nil
}

// These are the values of LeaderRecoveryState in records and requests.
const (
	recovered  int8 = 0
	recovering int8 = 1
)

func (p *Partition) fillDirs() error {
	if len(p.Dirs) == 0 && len(p.Replicas) > 0 {
		p.Dirs = make([]UUID, len(p.Replicas)) // The record predates directory ids: all are DirMigrating.
	}
	if len(p.Dirs) != len(p.Replicas) {
		return fmt.Errorf("%w: a partition lists %d directories, but has %d replicas", ErrReplay, len(p.Dirs), len(p.Replicas))
	}
	return nil
}

func (b *imageBuilder) applyPartitionChange(r *record.PartitionChange) error {
	t, err := b.writableTopic(r.TopicID)
	if err != nil {
		return err
	}
	old := t.Partition(r.PartitionID)
	if old == nil {
		return fmt.Errorf("%w: partition %s-%d does not exist", ErrReplay, t.Name, r.PartitionID)
	}
	p, err := old.merge(r)
	if err != nil {
		return err
	}
	t.Partitions[r.PartitionID] = p
	return nil
}

// merge returns the partition after a change. The partition epoch always rises. The leader epoch rises
// whenever the record names a leader, even the current one.
func (p *Partition) merge(r *record.PartitionChange) (*Partition, error) {
	q := *p
	setIfPresent(&q.ISR, r.ISR)
	setIfPresent(&q.Removing, r.Removing)
	setIfPresent(&q.Adding, r.Adding)
	setIfPresent(&q.ELR, r.ELR)
	setIfPresent(&q.LastKnownELR, r.LastKnownELR)
	if r.Replicas != nil {
		q.Replicas = r.Replicas
		if r.Directories == nil {
			q.Dirs = nil
		}
	}
	if r.Directories != nil {
		q.Dirs = r.Directories
	}
	if r.Leader != record.NoLeaderChange {
		q.Leader = r.Leader
		q.LeaderEpoch++
	}
	if r.RecoveryState != record.NoRecoveryChange {
		q.Recovering = r.RecoveryState == recovering
	}
	q.PartitionEpoch++
	if err := q.fillDirs(); err != nil {
		return nil, err
	}
	return &q, nil
}

func setIfPresent(dst *[]NodeID, v []NodeID) {
	if v != nil {
		*dst = v
	}
}

func (b *imageBuilder) applyClearELR(r *record.ClearELR) error {
	if r.TopicName != "" {
		t := b.img.Topic(r.TopicName)
		if t == nil {
			return fmt.Errorf("%w: topic %s does not exist", ErrReplay, r.TopicName)
		}
		return b.clearELR(t)
	}
	for _, t := range slices.Collect(b.img.Topics()) {
		if err := b.clearELR(t); err != nil {
			return err
		}
	}
	return nil
}

func (b *imageBuilder) clearELR(t *Topic) error {
	for n, p := range t.Partitions {
		if len(p.ELR) == 0 && len(p.LastKnownELR) == 0 {
			continue
		}
		writable, err := b.writableTopic(t.ID)
		if err != nil {
			return err
		}
		q := *p
		q.ELR, q.LastKnownELR = nil, nil
		q.PartitionEpoch++ // Apache's nodes count this as a partition change.
		writable.Partitions[n] = &q
	}
	return nil
}
