// Package keyhash maps a record's key to a partition, as Apache Kafka's producer does.
package keyhash

import "encoding/binary"

// Partition returns the partition of a key in a topic with count partitions.
func Partition(key []byte, count int) int32 { return int32(murmur2(key)&0x7fffffff) % int32(count) }

// murmur2 is MurmurHash2 with Kafka's seed.
func murmur2(data []byte) uint32 {
	const seed, m = 0x9747b28c, 0x5bd1e995
	h := seed ^ uint32(len(data))
	for ; len(data) >= 4; data = data[4:] {
		k := binary.LittleEndian.Uint32(data) * m
		h = h*m ^ (k^k>>24)*m
	}
	if len(data) > 0 {
		var tail [4]byte
		copy(tail[:], data)
		h = (h ^ binary.LittleEndian.Uint32(tail[:])) * m
	}
	h = (h ^ h>>13) * m
	return h ^ h>>15
}
