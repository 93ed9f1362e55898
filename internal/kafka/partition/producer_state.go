package partition

import (
	"math"
	"sync/atomic"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/batch"
)

// producerState is what a replica derives from its producers' batches. It is not loaded at first, and again
// after the log has changed other than by an append; Partition.loadProducers then replays the log. The
// partition's mu guards all changes, and readers use the atomic fields without it.
//
// Invariant: while loaded is set, the state has seen every batch of the log, and lso is exact.
type producerState struct {
	*replica.Producers // outdated or nil unless loaded

	loaded               atomic.Bool  // set by install, and cleared by invalidate
	lso                  atomic.Int64 // the last stable offset; exact only while loaded
	replayedTo           batch.Offset // the log end when the state was loaded
	batchesSinceSnapshot int64        // an upper bound on the batches after the newest snapshot

	aborts atomic.Pointer[verifiedAborts] // replaced by each load, and nil before the first
}

func (s *producerState) isLoaded() bool { return s.loaded.Load() }

// isStill reports whether the state is loaded, and has not been loaded anew since the caller read producers.
func (s *producerState) isStill(producers *replica.Producers) bool {
	return s.loaded.Load() && s.Producers == producers
}

// wasReplayed reports whether the state knows offset o from a replay, which verifies no checksums.
func (s *producerState) wasReplayed(o batch.Offset) bool { return o < s.replayedTo }

// verified returns the record of the transaction indexes that were verified since the last load, or nil.
func (s *producerState) verified() *verifiedAborts { return s.aborts.Load() }

// stableBound returns the offset up to which read_committed consumers may read. It advances only while the
// state is loaded.
func (s *producerState) stableBound() batch.Offset { return batch.Offset(s.lso.Load()) }

// updateStableBound recomputes the last stable offset of a loaded state.
func (s *producerState) updateStableBound(hw, logStart batch.Offset) {
	s.lso.Store(int64(s.LastStable(hw, logStart)))
}

// record applies an appended batch, and returns the transaction that it aborts, or nil.
func (s *producerState) record(v batch.View) *replica.Aborted {
	s.batchesSinceSnapshot++
	return s.Append(v)
}

// noteWrites restarts the expiry of the producers that have written from offset first on. A follower counts
// only batches that were not committed yet, because the others may be of any age.
func (s *producerState) noteWrites(first batch.Offset, nowMs int64) {
	if s.loaded.Load() {
		s.NoteWrites(first, nowMs)
	}
}

// install loads the result of replaying the offsets from to end-1.
func (s *producerState) install(replayed *replica.Producers, from, end, lastStable batch.Offset) {
	if s.Producers != nil {
		replayed.InheritGuards(s.Producers)
	}
	s.Producers, s.replayedTo, s.batchesSinceSnapshot = replayed, end, int64(end-from)
	s.lso.Store(int64(lastStable))
	s.aborts.Store(&verifiedAborts{replayedFrom: from})
	s.loaded.Store(true)
}

// invalidate makes the next use replay the log.
func (s *producerState) invalidate() { s.loaded.Store(false) }

// discard is invalidate for a log that loses records, so that no offset is known to be stable.
func (s *producerState) discard() {
	s.invalidate()
	s.lso.Store(0)
}

// encode is the log's seglog.Spec.Producers. It returns nil if the state is not loaded, since it can then be
// rebuilt from an older snapshot and the batches after it.
func (s *producerState) encode(batch.Offset) []byte {
	if !s.loaded.Load() {
		return nil
	}
	return s.Snapshot()
}

// A snapshot holds all producers, even if few of them have written since the last one. So a snapshot that is
// larger than a page is postponed until the log has grown by several batches for each producer. Snapshots
// then add less than a tenth to the bytes written, and the replay after a crash is proportional to the size
// of the state.
const (
	producersInAPage   = 88
	batchesPerProducer = 8
)

// snapshotDue reports whether a checkpoint should write a snapshot. That costs several file operations, so in
// a crowded checkpoint it must also save a long replay.
func (s *producerState) snapshotDue(crowded bool) bool {
	if !s.loaded.Load() {
		return false
	}
	threshold := batchesPerProducer * max(s.Len()-producersInAPage, 0)
	if crowded {
		threshold = max(threshold, MaxReplay)
	}
	return s.batchesSinceSnapshot > int64(threshold)
}

// requireSnapshot makes a snapshot due, because retention has deleted batches that none covers.
func (s *producerState) requireSnapshot() { s.batchesSinceSnapshot = math.MaxInt32 }

// onSnapshot records that a snapshot was written at the end of the log.
func (s *producerState) onSnapshot() { s.batchesSinceSnapshot = 0 }
