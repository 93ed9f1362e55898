// Package montag defines the tagged fields (KIP-482) that Kalda adds to Kafka's protocol to monitor a broker.
// A broker sends one only if the request carried it, and Apache's brokers ignore them.
//
// Each field but Health and Traffic is a list of zigzag varints.
package montag

import "encoding/binary"

// The tags are far above Apache's, which count from 0.
const (
	// RecordTimes belongs to a partition of ListOffsets. The request lists offsets. For each, the response has
	// the timestamp of the first data record at or after it, or UnknownTime, or NoRecord.
	RecordTimes = 0x4b00
	// Throughput belongs to the top level of DescribeLogDirs and is empty in the request. The response has the
	// broker's recent samples, oldest first: the increases of records in, bytes in and bytes out.
	Throughput = 0x4b01
	// CompactionProgress belongs to a partition of ListOffsets and is empty in the request. The response has a
	// Progress, unless the broker's cleaner is turned off.
	CompactionProgress = 0x4b02
	// RemoteTier belongs to DescribeLogDirs, and is empty at the top level of the request. In the response, the
	// partitions of tiered topics have a Tiers.
	RemoteTier = 0x4b05
	// PurgedEnd belongs to a partition of ListOffsets and is empty in the request. The response has an offset
	// from which the leader has let no tombstone or transaction marker expire.
	PurgedEnd = 0x4b0e
	// Health belongs to the top level of DescribeLogDirs on a broker, and of DescribeQuorum on a controller,
	// which then answers nothing else. It holds a healthquery.Question or Answer as JSON.
	Health = 0x4b10
	// Traffic belongs to the top level of DescribeLogDirs. It holds a traffic.Question or Report as JSON.
	Traffic = 0x4b18
	// CommitHistory belongs to OffsetFetch, and is empty at the top level of the request. In the response, each
	// committed partition has the milliseconds since its last commit, those since its offset last changed, and
	// the number of commits that the coordinator has seen.
	CommitHistory = 0x4b14
)

// The answers in RecordTimes that are not timestamps.
const (
	UnknownTime = -1
	NoRecord    = -2 // only transaction markers follow, or nothing
)

// MaxValues bounds the length of a list.
const MaxValues = 1 << 16

// Tags is a message's set of unknown tagged fields.
type Tags interface {
	Each(func(tag uint32, value []byte))
	Set(tag uint32, value []byte)
}

// Set stores a list under a tag.
func Set(tags Tags, tag uint32, values []int64) {
	var field []byte
	for _, v := range values {
		field = binary.AppendVarint(field, v)
	}
	tags.Set(tag, field)
}

// Get returns the list under a tag. A field that is malformed or too long counts as absent.
func Get(tags Tags, tag uint32) (values []int64, ok bool) {
	tags.Each(func(t uint32, field []byte) {
		if t == tag {
			values, ok = decode(field)
		}
	})
	return values, ok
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
func SetTiers(tags Tags, t Tiers) {
	Set(tags, RemoteTier, []int64{t.LogStart, t.LocalStart, t.RemoteBytes, t.RemoteSegments})
}

// GetTiers reads the answer to RemoteTier.
func GetTiers(tags Tags) (t Tiers, ok bool) {
	if values, _ := Get(tags, RemoteTier); len(values) >= 4 {
		return Tiers{values[0], values[1], values[2], values[3]}, true
	}
	return t, false
}
