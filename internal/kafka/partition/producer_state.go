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
type producerState struct {
	*replica.Producers // outdated or nil unless loaded

	loaded               atomic.Bool
	lso                  atomic.Int64 // the last stable offset; exact only while loaded
	replayedTo           batch.Offset // the log end when the state was loaded
	batchesSinceSnapshot int64        // an upper bound on the batches after the newest snapshot

	aborts atomic.Pointer[verifiedAborts] // nil before the first load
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
