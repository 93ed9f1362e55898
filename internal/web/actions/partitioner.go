package actions

import (
	"encoding/binary"
	"math/rand/v2"

	"github.com/kalda/kalda/internal/core/meta"
)

// partitionFor chooses as Java's producer does: by the key's hash, or without a key any partition that has a
// leader.
func partitionFor(t *meta.Topic, key []byte) int32 {
	if key != nil {
		return int32(murmur2(key)&0x7fffffff) % int32(len(t.Partitions))
	}
	for _, i := range rand.Perm(len(t.Partitions)) {
		if t.Partitions[i].Leader != meta.NoNode {
			return int32(i)
		}
	}
	return 0
}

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
