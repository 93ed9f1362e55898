// Package tags lists the tagged fields (KIP-482) that Kalda adds to Kafka's protocol and records, and reads
// and writes their values. Apache's nodes ignore them.
//
// It also defines the topic setting that makes a topic a mirror, which the fields of the conditional append
// carry. docs/dev/conditional-append.md describes both.
package tags

import "encoding/binary"

// The answers in RecordTimes that are not timestamps.
const (
	UnknownTime = -1
	NoRecord    = -2 // only transaction markers and aborted records follow, or nothing
)

// MaxValues bounds the length of a list.
const MaxValues = 1 << 16

// Fields is a message's set of unknown tagged fields.
type Fields interface {
	Each(func(tag uint32, value []byte))
	Len() int
	Set(tag uint32, value []byte)
}

// Lookup returns the bytes under a tag. It allocates nothing for a message without tags.
func Lookup(tags Fields, tag uint32) ([]byte, bool) {
	if tags.Len() == 0 {
		return nil, false
	}
	var field []byte
	var found bool
	tags.Each(func(t uint32, value []byte) {
		if t == tag {
			field, found = value, true
		}
	})
	return field, found
}

// Has reports whether a tag is present, even if its field is empty.
func Has(tags Fields, tag uint32) bool {
	_, found := Lookup(tags, tag)
	return found
}

// Set stores a list under a tag, as zigzag varints.
func Set(tags Fields, tag uint32, values []int64) {
	var field []byte
	for _, v := range values {
		field = binary.AppendVarint(field, v)
	}
	tags.Set(tag, field)
}

// Get returns the list under a tag. A field that is malformed or too long counts as absent.
func Get(tags Fields, tag uint32) (values []int64, ok bool) {
	if field, found := Lookup(tags, tag); found {
		return decode(field)
	}
	return nil, false
}

func decode(field []byte) (values []int64, ok bool) {
	for len(field) > 0 {
		v, n := binary.Varint(field)
		if n <= 0 || len(values) == MaxValues {
			return nil, false
		}
		values, field = append(values, v), field[n:]
	}
	return values, true
}

// Tiers describes a replica of a tiered partition.
type Tiers struct {
	LogStart, LocalStart        int64 // The offsets in between are only in remote storage.
	RemoteBytes, RemoteSegments int64
}

// SetTiers answers RemoteTier.
func SetTiers(tags Fields, t Tiers) {
	Set(tags, RemoteTier, []int64{t.LogStart, t.LocalStart, t.RemoteBytes, t.RemoteSegments})
}

// GetTiers reads the answer to RemoteTier.
func GetTiers(tags Fields) (t Tiers, ok bool) {
	if values, _ := Get(tags, RemoteTier); len(values) >= 4 {
		return Tiers{values[0], values[1], values[2], values[3]}, true
	}
	return t, false
}
