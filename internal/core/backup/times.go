package backup

import (
	"time"

	"github.com/kalda/kalda/internal/format/batch"
)

// older returns the lower of two timestamps. A negative one stands for none.
func older(a, b int64) int64 {
	if a < 0 || b < 0 {
		return max(a, b)
	}
	return min(a, b)
}

// OldestMs returns the Chunk.OldestMs of verified batches.
func OldestMs(batches []byte) int64 {
	oldest := int64(-1)
	for v, rest, err := batch.Next(batches); err == nil; v, rest, err = batch.Next(rest) {
		if v.Count() > 0 {
			oldest = older(oldest, v.MaxTimestamp())
		}
	}
	return oldest
}

// NeedsRound reports whether a backup reads the cluster again, given the lengths of its last round and of the
// one before. It ends when a round is short, or when it no longer gains on the producers.
func NeedsRound(last, before time.Duration) bool {
	return last > 2*time.Second && last < before-before/4
}
