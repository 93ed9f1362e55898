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
	batch  batch.View // if set, a copy of the batch that ends at offset, for the consumers
}

func (w offsetWaiter) compare(o batch.Offset) int { return cmp.Compare(w.offset, o) }

// offsetWaiters holds the requests that wait on a leader until a watermark reaches their offset. The
// partition's mu guards it. It calls no waiter itself, but adds the calls to a Notifications.
//
// Invariant: a waiter leaves in one of three ways, and only once: it is completed, it is failed, or its
// request cancels it.
type offsetWaiters struct {
	commit       []offsetWaiter  // appends that wait for the high watermark, sorted by offset
	sync         []offsetWaiter  // appends with acks=1 that wait for the leader's sync, sorted by offset
	lowWatermark []*offsetWaiter // DeleteRecords requests, in the order of their arrival
}

// checkRoom returns the code that refuses an append because too many already wait, or None.
func (w *offsetWaiters) checkRoom(acksAll bool) kerr.Code {
	if acksAll && len(w.commit) >= maxCommitWaiters {
		return kerr.NotEnoughReplicas
	}
	if len(w.sync) >= maxCommitWaiters { // The disk is stalled.
		return kerr.KafkaStorageError
	}
	return kerr.None
}

func (w *offsetWaiters) commitCount() int { return len(w.commit) }

func (w *offsetWaiters) addCommit(waiter offsetWaiter) { w.commit = insertWaiter(w.commit, waiter) }

// completeCommits completes the waiters that a high watermark has reached. It returns the oldest waiter's
// copy of its batch, if that batch ends exactly at hw.
func (w *offsetWaiters) completeCommits(hw batch.Offset, n *Notifications) (committed batch.View) {
	if len(w.commit) > 0 && w.commit[0].offset == hw {
		committed = w.commit[0].batch
	}
	w.commit = completeWaiters(w.commit, hw, n)
	return committed
}

func (w *offsetWaiters) addSync(waiter offsetWaiter) { w.sync = insertWaiter(w.sync, waiter) }

// completeSyncs completes the waiters whose batches end at or before syncedEnd.
func (w *offsetWaiters) completeSyncs(syncedEnd batch.Offset, n *Notifications) {
	w.sync = completeWaiters(w.sync, syncedEnd, n)
}

func (w *offsetWaiters) lowWatermarkCount() int { return len(w.lowWatermark) }

func (w *offsetWaiters) addLowWatermark(waiter *offsetWaiter) {
	w.lowWatermark = append(w.lowWatermark, waiter)
}

// cancelLowWatermark removes a waiter without calling it, unless it has already left.
func (w *offsetWaiters) cancelLowWatermark(waiter *offsetWaiter) {
	w.lowWatermark = slices.DeleteFunc(w.lowWatermark, func(o *offsetWaiter) bool { return o == waiter })
}

// completeLowWatermarks completes the waiters that a low watermark has reached.
func (w *offsetWaiters) completeLowWatermarks(low batch.Offset, n *Notifications) {
	w.lowWatermark = slices.DeleteFunc(w.lowWatermark, func(waiter *offsetWaiter) bool {
		if waiter.offset <= low {
			n.AddCompletion(waiter.fn, kerr.None)
		}
		return waiter.offset <= low
	})
}

// failAll ends every wait with an error code.
func (w *offsetWaiters) failAll(code kerr.Code, n *Notifications) {
	for _, waiter := range slices.Concat(w.commit, w.sync) {
		n.AddCompletion(waiter.fn, code)
	}
	for _, waiter := range w.lowWatermark {
		n.AddCompletion(waiter.fn, code)
	}
	*w = offsetWaiters{}
}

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
