package actions

import (
	"math/rand/v2"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/keyhash"
)

// partitionFor chooses as Java's producer does: by the key's hash, or without a key any partition that has a
// leader.
func partitionFor(t *meta.Topic, key []byte) int32 {
	if key != nil {
		return keyhash.Partition(key, len(t.Partitions))
	}
	for _, i := range rand.Perm(len(t.Partitions)) {
		if t.Partitions[i].Leader != meta.NoNode {
			return int32(i)
		}
	}
	return 0
}
