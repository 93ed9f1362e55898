package record

import (
	"fmt"

	"github.com/kalda/kalda/internal/format/tags"
)

// ShareKind is the type of a record of __share_group_state. It is stored as the version of the record's key.
type ShareKind int16

// The kinds of records of __share_group_state.
const (
	KindShareSnapshot ShareKind = 0 // the full state of a share partition; a tombstone deletes it
	KindShareUpdate   ShareKind = 1 // what changed since the snapshot
)

// ShareKey is a key of __share_group_state.
type ShareKey struct {
	Kind      ShareKind
	Group     string
	TopicID   UUID
	Partition int32
}

// DecodeShareKey decodes a key of __share_group_state. An unknown kind is not an error: check Known.
func DecodeShareKey(b []byte) (k ShareKey, err error) {
	c := coordinatorCoder{b: b, decoding: true}
	c.int16((*int16)(&k.Kind))
	if c.err != nil || !k.Known() {
		return k, c.err
	}
	k.code(&c)
	return k, c.finish("share state key")
}

// Known reports whether the kind exists in Kafka 4.4.
func (k *ShareKey) Known() bool { return k.Kind == KindShareSnapshot || k.Kind == KindShareUpdate }

// Encode returns the encoding of k.
func (k *ShareKey) Encode() []byte {
	c := coordinatorCoder{b: make([]byte, 0, 24+len(k.Group))}
	c.int16((*int16)(&k.Kind))
	k.code(&c)
	return c.b
}

func (k *ShareKey) code(c *coordinatorCoder) {
	c.string(&k.Group)
	c.uuid(&k.TopicID)
	c.int32(&k.Partition)
}

// Coordinator returns the partition of __share_group_state that holds this share partition's state. n is the
// topic's number of partitions.
func (k *ShareKey) Coordinator(n int32) int32 {
	return Coordinator(fmt.Sprintf("%s:%s:%d", k.Group, k.TopicID, k.Partition), n)
}

// The delivery states of a share group's records, numbered as they are stored.
const (
	ShareAvailable    int8 = 0
	ShareAcquired     int8 = 1 // never stored, because an acquisition lock ends with the leadership
	ShareAcknowledged int8 = 2
	ShareArchiving    int8 = 3 // given up, but not yet written to the group's dead-letter topic
	ShareArchived     int8 = 4
)

// ShareState is the value of KindShareSnapshot and of KindShareUpdate. An update has no StateEpoch and no
// timestamps.
type ShareState struct {
	SnapshotEpoch    int32
	StateEpoch       int32
	LeaderEpoch      int32
	StartOffset      int64 // -1 if not set yet
	CreateTimestamp  int64
	WriteTimestamp   int64
	Batches          []ShareBatch
	DeliveryComplete int32 // the number of finished records from StartOffset on; -1 if unknown
	// WithinLeaderEpoch says that the state covers only records of LeaderEpoch and earlier epochs.
	WithinLeaderEpoch bool
	Tags              []Tag
}

// ShareBatch is the delivery state of a range of consecutive offsets.
type ShareBatch struct {
	First, Last   int64
	State         int8
	DeliveryCount int16
	Tags          []Tag
}

// DecodeShareState decodes a value of the given kind.
func DecodeShareState(kind ShareKind, b []byte) (v ShareState, err error) {
	v.DeliveryComplete = -1
	err = decodeFlexible(b, "share state", func(c *coordinatorCoder) { v.code(c, kind) })
	return v, err
}

// Encode encodes v as a value of the given kind.
func (v *ShareState) Encode(kind ShareKind) []byte {
	return encodeFlexible(64+len(v.Batches)*20, func(c *coordinatorCoder) { v.code(c, kind) })
}

func (v *ShareState) code(c *coordinatorCoder, kind ShareKind) {
	c.int32(&v.SnapshotEpoch)
	if kind == KindShareSnapshot {
		c.int32(&v.StateEpoch)
	}
	c.int32(&v.LeaderEpoch)
	c.int64(&v.StartOffset)
	if kind == KindShareSnapshot {
		c.int64(&v.CreateTimestamp)
		c.int64(&v.WriteTimestamp)
	}
	codeArray(&c.coder, &v.Batches, false, 20, func(b *ShareBatch) {
		c.int64(&b.First)
		c.int64(&b.Last)
		c.int8(&b.State)
		c.int16(&b.DeliveryCount)
		c.tags(&b.Tags)
	})
	c.tags(&v.Tags,
		knownTag{0, v.DeliveryComplete != -1, func() { c.int32(&v.DeliveryComplete) }},
		knownTag{tags.WithinLeaderEpoch, v.WithinLeaderEpoch, func() {
			snapshotEpoch := v.SnapshotEpoch
			c.int32(&snapshotEpoch)
			v.WithinLeaderEpoch = snapshotEpoch == v.SnapshotEpoch
		}})
}
