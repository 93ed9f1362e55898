package partition

import (
	"cmp"
	"slices"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// maxCommitWaiters bounds the appends that wait for one partition's high watermark. A leader that is cut off
// can neither commit nor shrink its ISR, while producers keep retrying.
const maxCommitWaiters = 1 << 15

// offsetWaiter waits for a watermark to reach an offset.
type offsetWaiter struct {
	offset batch.Offset
	fn     func(kerr.Code)
	batch  batch.View // if set, a copy of the batch that ends at offset; see NotifyOnBatchCommit
}

func (w offsetWaiter) compare(o batch.Offset) int { return cmp.Compare(w.offset, o) }

// insertWaiter adds w to waiters, which are sorted by offset.
func insertWaiter(waiters []offsetWaiter, w offsetWaiter) []offsetWaiter {
	i, _ := slices.BinarySearchFunc(waiters, w.offset+1, offsetWaiter.compare)
	return slices.Insert(waiters, i, w)
}

// completeWaiters adds the waiters up to an offset to n, and returns the others.
func completeWaiters(waiters []offsetWaiter, upTo batch.Offset, n *Notifications) []offsetWaiter {
	done := 0
	for ; done < len(waiters) && waiters[done].offset <= upTo; done++ {
		n.AddCompletion(waiters[done].fn, kerr.None)
	}
	return slices.Delete(waiters, 0, done)
}
