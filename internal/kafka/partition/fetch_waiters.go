package partition

import (
	"slices"
	"sync/atomic"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/waiting"
)

// enoughForAnyFetch is a byte count that satisfies any fetch.min.bytes. A fetch that is woken too early
// counts the available bytes itself, and waits again.
const enoughForAnyFetch = 1 << 30

// FetchWaiters holds the fetches that wait for a partition to change: those that are parked, and the fetch
// sessions that have suspended the partition. Its lists have their own locks. The partition's mu guards idle
// and uncommittedBytes, so the caller of a method that uses them holds mu.
//
// Invariant: a fetch may be woken too early, but never too late. So uncommittedBytes never understates, and
// a suspension ends with the first change that its follower has to see. The exception is an append that
// fails after its write. Its batch is not announced, so a fetch finds it at its timeout or the next append.
type FetchWaiters struct {
	consumers waiting.List // woken when the high watermark moves
	followers waiting.List // woken by appends

	// idle has one entry for each follower whose session has suspended the partition since its last change.
	idle []idleFollower
	// uncommittedBytes is an upper bound on a leader's bytes above the high watermark. Appends raise it, and
	// it returns to 0 when the whole log is committed.
	uncommittedBytes int
	// remoteChanges counts the calls of OnRemoteProgress.
	remoteChanges atomic.Uint64
}

// idleFollower is a follower whose fetch session has suspended this partition.
type idleFollower struct {
	id     meta.NodeID
	logEnd batch.Offset
	watch  *waiting.Watch
}

// List returns the list that is woken when Partition.Bound(isolation) moves.
func (w *FetchWaiters) List(isolation Isolation) *waiting.List {
	if isolation == ReadLogEnd {
		return &w.followers
	}
	return &w.consumers
}

// RemoteChangeCount changes whenever a read that got ErrRemotePending may succeed.
func (w *FetchWaiters) RemoteChangeCount() uint64 { return w.remoteChanges.Load() }

// OnRemoteProgress wakes the readers that wait for the remote tier, so that they try again.
func (w *FetchWaiters) OnRemoteProgress() {
	w.remoteChanges.Add(1)
	w.consumers.WakeAll()
}

// hasConsumers reports whether a consumer is parked, or has suspended the partition.
func (w *FetchWaiters) hasConsumers() bool { return w.consumers.Len()+w.consumers.Watches() > 0 }

// wakeConsumers makes all consumers' fetches read the partition again.
func (w *FetchWaiters) wakeConsumers() { w.consumers.WakeAll() }

// resumeConsumers ends the suspensions in consumers' sessions, but wakes no parked fetch.
func (w *FetchWaiters) resumeConsumers() { w.consumers.ResumeSessions() }

// onNewLeaderEpoch restarts the count of uncommitted bytes. The size of earlier records is not known.
func (w *FetchWaiters) onNewLeaderEpoch(hasUncommitted bool) {
	w.uncommittedBytes = 0
	if hasUncommitted {
		w.uncommittedBytes = enoughForAnyFetch
	}
}

// onAppend offers the bytes that a leader has appended to its followers.
func (w *FetchWaiters) onAppend(size int, n *Notifications) {
	w.uncommittedBytes = min(w.uncommittedBytes+size, enoughForAnyFetch)
	w.followers.AddReadableBytes(size, n)
}

// onCommit offers the bytes that the high watermark has passed to the consumers. uncounted means that more
// may have become readable than onAppend has counted.
func (w *FetchWaiters) onCommit(uncounted, reachedLogEnd bool, n *Notifications) {
	readable := w.uncommittedBytes
	if uncounted {
		readable = enoughForAnyFetch
	}
	if reachedLogEnd {
		w.uncommittedBytes = 0
	}
	w.consumers.AddReadableBytes(readable, n)
}

// answerFollowers adds the followers' parked fetches to n, although they have no new records.
func (w *FetchWaiters) answerFollowers(n *Notifications) {
	w.followers.AddReadableBytes(enoughForAnyFetch, n)
}

// suspendFollower records that a follower's session skips the partition until its watch is queued.
func (w *FetchWaiters) suspendFollower(f idleFollower) {
	// One entry for each follower bounds what closed sessions leave behind. A session whose entry is replaced
	// reads the partition again, because it may be the live one, and its fetches would no longer count.
	if i := slices.IndexFunc(w.idle, func(other idleFollower) bool { return other.id == f.id }); i >= 0 {
		if replaced := w.idle[i].watch; replaced != f.watch {
			replaced.Enqueue()
		}
		w.idle = slices.Delete(w.idle, i, i+1)
	}
	w.idle = append(w.idle, f)
	w.followers.AddWatch(f.watch)
}

// resumeFollowers ends the followers' suspensions, but wakes no parked fetch. It tells leader, unless that
// is nil, about the fetches that have skipped the partition.
func (w *FetchWaiters) resumeFollowers(leader *replica.Leader) {
	if leader != nil {
		for _, f := range w.idle {
			leader.OnSkippedFetch(f.id, f.logEnd, f.watch.Queue.LastFetch())
		}
	}
	clear(w.idle)
	w.idle = w.idle[:0]
	w.followers.ResumeSessions()
}

// wakeFollowers is resumeFollowers, and also makes the parked fetches read the partition again.
func (w *FetchWaiters) wakeFollowers(leader *replica.Leader) {
	w.resumeFollowers(leader)
	w.followers.WakeAll()
}
