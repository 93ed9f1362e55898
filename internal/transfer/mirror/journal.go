package mirror

import (
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/transfer/destination"
)

var errBadJournal = errors.New("unusable")

// journal is the content of mirrorlog.Topic, as far as it has been read: a few values for each partition that
// is mirrored, and one for each of its groups. Its lookups pass over the records of an earlier topic of the
// same name.
type journal struct {
	client *kgo.Client
	topic  string

	reading chan struct{} // held by refresh; guards the next two fields
	topicID [16]byte
	next    [mirrorlog.Partitions]int64

	mu          sync.Mutex
	statuses    map[string]mirrorlog.Status
	omitted     map[mirrorlog.OmissionKey]mirrorlog.Status
	promotions  map[string]mirrorlog.Promotion
	checkpoints map[ident.TopicPartition]mirrorlog.Checkpoint
	stops       map[ident.TopicPartition]mirrorlog.Stop
	positions   map[groupPartition]mirrorlog.Position
	items       map[mirrorlog.Scope]items
}

func newJournal(client *kgo.Client, topic string) *journal {
	return &journal{
		client:      client,
		topic:       topic,
		reading:     make(chan struct{}, 1),
		statuses:    map[string]mirrorlog.Status{},
		omitted:     map[mirrorlog.OmissionKey]mirrorlog.Status{},
		promotions:  map[string]mirrorlog.Promotion{},
		checkpoints: map[ident.TopicPartition]mirrorlog.Checkpoint{},
		stops:       map[ident.TopicPartition]mirrorlog.Stop{},
		positions:   map[groupPartition]mirrorlog.Position{},
		items:       map[mirrorlog.Scope]items{},
	}
}

// apply takes in one record. It passes over what no mirror has written. A later version is an error, because
// it could hide a stop.
func (j *journal) apply(partition int32, r *batch.Record) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if partition == mirrorlog.StatusPartition { // No decision depends on these records.
		if key, ok := mirrorlog.DecodeOmissionKey(r.Key); ok {
			_ = store(j.omitted, key, r.Value, mirrorlog.DecodeStatus)
		} else {
			_ = store(j.statuses, string(r.Key), r.Value, mirrorlog.DecodeStatus)
		}
		return nil
	}
	key, err := mirrorlog.DecodeKey(r.Key)
	p := ident.TopicPartition{Topic: key.Topic, Partition: key.Partition}
	switch key.Kind {
	case mirrorlog.KindCheckpoint:
		err = store(j.checkpoints, p, r.Value, mirrorlog.DecodeCheckpoint)
	case mirrorlog.KindStop:
		err = store(j.stops, p, r.Value, mirrorlog.DecodeStop)
	case mirrorlog.KindPromotion:
		err = store(j.promotions, key.Topic, r.Value, mirrorlog.DecodePromotion)
	case mirrorlog.KindItem:
		j.applyItem(r)
	case mirrorlog.KindPosition:
		err = store(j.positions, groupPartition{key.Group, p}, r.Value, mirrorlog.DecodePosition)
	}
	if errors.Is(err, mirrorlog.ErrVersion) {
		return fmt.Errorf("the topic %s is %w: a later release of Kalda has written its record for %s", j.topic, errBadJournal, p)
	}
	return nil
}

func store[K comparable, V any](into map[K]V, key K, value []byte, decode func([]byte) (V, error)) error {
	if value == nil {
		delete(into, key)
		return nil
	}
	decoded, err := decode(value)
	if err == nil {
		into[key] = decoded
	}
	return err
}

func (j *journal) status(t destination.Mirror) mirrorlog.Status {
	j.mu.Lock()
	defer j.mu.Unlock()
	if s := j.statuses[t.Name]; s.TopicID == t.ID {
		return s
	}
	return mirrorlog.Status{}
}

func (j *journal) omissions() map[mirrorlog.OmissionKey]mirrorlog.Status {
	j.mu.Lock()
	defer j.mu.Unlock()
	return maps.Clone(j.omitted)
}

func (j *journal) promotion(t destination.Mirror) (mirrorlog.Promotion, bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	p, ok := j.promotions[t.Name]
	return p, ok && p.TopicID == t.ID
}

// checkpoint returns that of a first copy if there is none.
func (j *journal) checkpoint(p *partition) mirrorlog.Checkpoint {
	j.mu.Lock()
	defer j.mu.Unlock()
	if c := j.checkpoints[p.Partition]; c.TopicID == p.topic.ID {
		return c
	}
	return mirrorlog.Checkpoint{TopicID: p.topic.ID, FirstCopy: true, SourceEnd: -1}
}

func (j *journal) stop(p *partition) *mirror.Stop {
	j.mu.Lock()
	defer j.mu.Unlock()
	if s := j.stops[p.Partition]; s.TopicID == p.topic.ID {
		return &mirror.Stop{Cause: mirror.Cause(s.Cause), Message: s.Message, CopyEnd: s.CopyEnd}
	}
	return nil
}

// position returns what has been copied for a group, or mirror.NoOffset.
func (j *journal) position(group string, p *partition) int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	if position := j.positions[groupPartition{group, p.Partition}]; position.TopicID == p.topic.ID {
		return position.Offset
	}
	return mirror.NoOffset
}

// positionsIn returns the positions that have been copied for the topics.
func (j *journal) positionsIn(topics []*topic) positions {
	ids := map[string][16]byte{}
	for _, t := range topics {
		ids[t.Name] = t.ID
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	found := positions{}
	for name, position := range j.positions {
		if position.TopicID == ids[name.partition.Topic] {
			found[name] = position.Offset
		}
	}
	return found
}

// journalRecord returns a record of the checkpoint partition. A nil value deletes the key.
func journalRecord(kind mirrorlog.Kind, p ident.TopicPartition, value []byte) batch.Record {
	key := mirrorlog.Key{Kind: kind, Topic: p.Topic, Partition: p.Partition}
	return batch.Record{Key: key.Encode(), Value: value}
}

// positionRecord is journalRecord for a group's position.
func positionRecord(name groupPartition, value []byte) batch.Record {
	p := name.partition
	key := mirrorlog.Key{Kind: mirrorlog.KindPosition, Topic: p.Topic, Partition: p.Partition, Group: name.group}
	return batch.Record{Key: key.Encode(), Value: value}
}
