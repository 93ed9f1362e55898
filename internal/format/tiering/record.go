// Package tiering holds the formats of tiered storage (KIP-405): the records of __remote_log_metadata, and
// the objects of a segment as Aiven's plug-in for Apache Kafka lays them out.
package tiering

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/keyhash"
	"github.com/kalda/kalda/internal/format/tags"
)

// MetadataTopic records the life cycle of all remote segments.
const MetadataTopic = "__remote_log_metadata"

// ErrCorrupt marks a record or an object that cannot be what its writer stored.
var ErrCorrupt = errors.New("corrupt remote log data")

// State is the stage of a segment's life cycle. Only a segment in CopyFinished may be read.
type State int8

// The states, with their values in records.
const (
	CopyStarted State = iota
	CopyFinished
	DeleteStarted
	DeleteFinished
)

// Partition identifies a partition of a tiered topic.
type Partition struct {
	Topic   string
	TopicID [16]byte
	Number  int32
}

func (p Partition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Number) }

// EpochStart is the first offset of a leader epoch.
type EpochStart struct {
	Epoch batch.Epoch
	Start batch.Offset
}

// Segment describes one copy of a log segment. In an update only Partition, ID, Broker, EventTime, Custom and
// State are set.
type Segment struct {
	Partition Partition
	ID        [16]byte
	State     State
	Broker    int32
	EventTime int64  // in Unix milliseconds
	Custom    []byte // the storage plug-in's own metadata, or nil

	Start, End   batch.Offset // End follows the last offset. Records and manifests store End-1.
	MaxTimestamp int64
	Epochs       []EpochStart // ascending
	Size         int64
	NoAborts     bool // The transaction index is known to be empty.
	// Checksum is the result of ObjectChecksum. It is nil if another broker than Kalda made the copy.
	Checksum *uint32
}

// LastEpoch returns the leader epoch of the segment's last offset.
func (s *Segment) LastEpoch() batch.Epoch {
	epoch := batch.Epoch(-1)
	for _, e := range s.Epochs {
		if e.Start < s.End {
			epoch = e.Epoch
		}
	}
	return epoch
}

const (
	frameVersion = 1

	typeSegment          = 0
	typeUpdate           = 1
	typePartitionDeleted = 2

	tagNoAborts = 0
)

// AppendRecord appends the value of the record that puts s into its state: the whole description for
// CopyStarted, and otherwise an update.
func AppendRecord(b []byte, s *Segment) []byte {
	if s.State != CopyStarted {
		b = appendSegmentID(append(b, frameVersion, typeUpdate, 0), s)
		b = kbin.AppendInt64(kbin.AppendInt32(b, s.Broker), s.EventTime)
		return append(kbin.AppendCompactNullableBytes(b, s.Custom), byte(s.State), 0)
	}
	b = appendSegmentID(append(b, frameVersion, typeSegment, 0), s)
	b = kbin.AppendInt64(kbin.AppendInt64(b, int64(s.Start)), int64(s.End-1))
	b = kbin.AppendInt64(kbin.AppendInt64(kbin.AppendInt32(b, s.Broker), s.MaxTimestamp), s.EventTime)
	b = kbin.AppendCompactArrayLen(b, len(s.Epochs))
	for _, e := range s.Epochs {
		b = append(kbin.AppendInt64(kbin.AppendInt32(b, int32(e.Epoch)), int64(e.Start)), 0)
	}
	b = append(kbin.AppendCompactNullableBytes(kbin.AppendInt32(b, int32(s.Size)), s.Custom), byte(s.State))
	tagCount := len(b)
	b = append(b, 0)
	if s.NoAborts {
		b[tagCount]++
		b = append(b, tagNoAborts, 1, 1)
	}
	if s.Checksum != nil {
		b[tagCount]++
		b = kbin.AppendUint32(append(kbin.AppendUvarint(b, tags.SegmentChecksum), 4), *s.Checksum)
	}
	return b
}

func appendSegmentID(b []byte, s *Segment) []byte {
	b = kbin.AppendUuid(kbin.AppendCompactString(b, s.Partition.Topic), s.Partition.TopicID)
	b = append(kbin.AppendInt32(b, s.Partition.Number), 0)
	return append(kbin.AppendUuid(b, s.ID), 0)
}

// DecodeRecord reads the value of a record. It returns nil for a valid record that concerns no single
// segment.
func DecodeRecord(value []byte) (*Segment, error) {
	r := &kbin.Reader{Src: value}
	frame, kind, version := r.Uvarint(), r.Uvarint(), r.Uvarint()
	switch {
	case !r.Ok() || frame != frameVersion:
		return nil, fmt.Errorf("%w: a metadata record has no valid header", ErrCorrupt)
	case kind > typePartitionDeleted || version != 0:
		return nil, fmt.Errorf("a metadata record has the unknown type %d, version %d", kind, version)
	case kind == typePartitionDeleted:
		return nil, nil //nolint:nilnil // See above.
	}
	s := &Segment{Partition: Partition{Topic: r.CompactString(), TopicID: r.Uuid(), Number: r.Int32()}}
	readTags(r, nil)
	s.ID = r.Uuid()
	readTags(r, nil)
	if kind == typeSegment {
		s.readDescription(r)
	} else {
		s.Broker, s.EventTime = r.Int32(), r.Int64()
	}
	s.Custom, s.State = slices.Clone(r.CompactNullableBytes()), State(r.Int8())
	readTags(r, func(tag uint32, field []byte) {
		switch {
		case kind != typeSegment:
		case tag == tagNoAborts && len(field) == 1:
			s.NoAborts = field[0] != 0
		case tag == tags.SegmentChecksum && len(field) == 4:
			s.Checksum = new(binary.BigEndian.Uint32(field))
		}
	})
	if r.Complete() != nil || s.State < CopyStarted || s.State > DeleteFinished ||
		(kind == typeSegment) != (s.State == CopyStarted) || s.Start < 0 || s.End < s.Start || s.Size < 0 {
		return nil, fmt.Errorf("%w: a metadata record of type %d is malformed", ErrCorrupt, kind)
	}
	return s, nil
}

func (s *Segment) readDescription(r *kbin.Reader) {
	s.Start, s.End = batch.Offset(r.Int64()), batch.Offset(r.Int64())+1
	s.Broker, s.MaxTimestamp, s.EventTime = r.Int32(), r.Int64(), r.Int64()
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		s.Epochs = append(s.Epochs, EpochStart{batch.Epoch(r.Int32()), batch.Offset(r.Int64())})
		readTags(r, nil)
	}
	slices.SortStableFunc(s.Epochs, func(a, b EpochStart) int { return cmp.Compare(a.Epoch, b.Epoch) })
	s.Size = int64(r.Int32())
}

// readTags passes the tagged fields of a structure to fn, which may be nil.
func readTags(r *kbin.Reader, fn func(tag uint32, field []byte)) {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		tag := r.Uvarint()
		if field := r.Span(int(r.Uvarint())); fn != nil {
			fn(tag, field)
		}
	}
}

// MetadataPartition returns the partition of MetadataTopic that holds the records of p. The hash is Java's
// Objects.hash of the topic id's halves and the partition number.
func (p Partition) MetadataPartition(count int) int32 {
	fold := func(half []byte) uint32 { return binary.BigEndian.Uint32(half) ^ binary.BigEndian.Uint32(half[4:]) }
	hash := 31*(31*(31+fold(p.TopicID[8:]))+fold(p.TopicID[:8])) + uint32(p.Number)
	return keyhash.Partition(binary.BigEndian.AppendUint32(nil, hash), count)
}
