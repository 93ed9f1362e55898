package seglog

import (
	"fmt"
	"sync/atomic"

	"github.com/kalda/kalda/internal/format/batch"
)

// A follower's own retention can move its log start beyond the leader's. The log then also remembers the
// leader's start. If this replica becomes the leader, it must not make the other replicas delete records just
// because its own retention has deleted those records. The leader's start is stored as the log's entry in the
// checkpoint of start offsets. Apache Kafka and earlier releases of Kalda ignore an entry whose offset is
// before the log's first segment, so they can still read that checkpoint.

// logStart is where a log begins. It holds the first readable offset, the start that a leader has set, and
// what a crash would make of the latter.
//
// Invariant: durable equals the leader's start only if a startup after a crash would find that start, in the
// checkpoint of start offsets or in the name of the first segment.
//
// Readers need no lock. Changes hold Log.mu, or precede the log's first use. The exceptions are pin and
// confirmDurable, which use only atomic operations.
type logStart struct {
	// local is the first offset that can be read on this disk. Deletions raise it, and a reset moves it.
	local atomic.Int64
	// pinned is the leader's start while that does not follow local. It is nil while the two move together.
	pinned atomic.Pointer[batch.Offset]
	// durable is the leader's start that the log would have after a crash, or negative if that is unknown. It
	// is set when the log is opened, and by each checkpoint.
	durable atomic.Int64
	// deletionUnsynced is set from the renaming of old segments until their folder is synced. A power loss
	// could bring those segments back meanwhile.
	deletionUnsynced atomic.Bool
}

func (s *logStart) localOffset() batch.Offset { return batch.Offset(s.local.Load()) }

func (s *logStart) leaderOffset() batch.Offset {
	if o := s.pinned.Load(); o != nil {
		return *o
	}
	return s.localOffset()
}

// pinnedOffset returns the leader's start, or nil if that follows the local start.
func (s *logStart) pinnedOffset() *batch.Offset { return s.pinned.Load() }

// initLocal sets the local start of a log that is being opened or built.
func (s *logStart) initLocal(o batch.Offset) { s.local.Store(int64(o)) }

// foundSegments raises the local start to the first segment on disk. That segment's name, or else the
// checkpoint, makes the result durable.
func (s *logStart) foundSegments(firstBase batch.Offset) {
	s.raiseLocal(firstBase)
	s.durable.Store(s.local.Load())
}

// finishOpening keeps the leader's start that was found on disk if it is before the local start, and if
// trusted is set. Otherwise the leader's start follows the local one.
func (s *logStart) finishOpening(found batch.Offset, trusted bool) {
	if found < s.localOffset() && trusted {
		s.pinAt(found)
		s.durable.Store(int64(found))
	} else {
		s.pinned.Store(nil)
	}
}

// raiseLocal raises the local start to at least o. A pinned leader's start stays.
func (s *logStart) raiseLocal(o batch.Offset) { s.local.Store(max(s.local.Load(), int64(o))) }

// raise applies a start that a leader has set. It lowers neither offset.
func (s *logStart) raise(o batch.Offset) {
	if o >= s.localOffset() {
		s.local.Store(int64(o))
		s.pinned.Store(nil)
	} else if o > s.leaderOffset() {
		s.pinned.Store(&o)
	}
}

// pin keeps the leader's start where it is, and reports whether it was following the local start.
func (s *logStart) pin() bool {
	if !s.pinned.CompareAndSwap(nil, new(s.localOffset())) {
		return false
	}
	s.forgetDurable()
	return true
}

// pinAt sets the leader's start, and keeps it there.
func (s *logStart) pinAt(o batch.Offset) { s.pinned.Store(&o) }

// restartAt sets the local start of a log that was emptied. A leader's start before o is kept, because the
// offsets in between still exist in other replicas or in remote storage.
func (s *logStart) restartAt(o batch.Offset) {
	s.local.Store(int64(o))
	if s.leaderOffset() >= o {
		s.pinned.Store(nil)
	}
}

// follow gives the copy of a Move, which ends at offset end, those starts of its source that it has reached.
func (s *logStart) follow(local batch.Offset, pinned *batch.Offset, end batch.Offset) {
	if pinned == nil || *pinned <= end {
		s.pinned.Store(pinned)
	}
	s.local.Store(int64(min(local, end)))
}

// inherit gives a Replacement, which ends at offset end, the leader's start of the log that it replaces.
func (s *logStart) inherit(leaderStart, end batch.Offset) {
	if leaderStart < s.localOffset() {
		s.pinAt(leaderStart)
	} else {
		s.local.Store(int64(min(leaderStart, end)))
	}
}

// durableOffset returns the leader's start after a crash, or a negative number if that is unknown.
func (s *logStart) durableOffset() batch.Offset { return batch.Offset(s.durable.Load()) }

// isDurable reports whether the leader's start would survive a crash.
func (s *logStart) isDurable() bool { return s.durableOffset() == s.leaderOffset() }

// confirmDurable records that a checkpoint has saved a leader's start. seen is what durableOffset returned
// before the checkpoint read that start. A call of forgetDurable since then takes precedence.
func (s *logStart) confirmDurable(seen, saved batch.Offset) {
	s.durable.CompareAndSwap(int64(seen), int64(saved))
}

// forgetDurable makes the next SaveStart write the checkpoints. It is needed before segments are removed,
// because the name of the first segment may have been the only record of the start offset.
//
// It does not wait for a checkpoint in progress. It stores a negative value other than the one which that
// checkpoint has seen, so the checkpoint leaves it alone.
func (s *logStart) forgetDurable() { s.durable.Store(min(s.durable.Load(), 0) - 1) }

// beginDeletion records that old segments were renamed, and that their folder is not synced yet.
func (s *logStart) beginDeletion() { s.deletionUnsynced.Store(true) }

// finishDeletion records that the folder was synced after the last beginDeletion.
func (s *logStart) finishDeletion() { s.deletionUnsynced.Store(false) }

// deletedMayReturn reports whether a power loss could bring deleted segments back.
func (s *logStart) deletedMayReturn() bool { return s.deletionUnsynced.Load() }

// LeaderStart returns the log start that a leader has set. It is lower than LocalStart if this replica's own
// retention has deleted further segments, and otherwise equal to it.
func (l *Log) LeaderStart() batch.Offset { return l.start.leaderOffset() }

// PinLeaderStart pins LeaderStart at its current value, so that DeleteBefore does not move it. SetStart still
// moves it. The pinned value is durable after SaveStart.
func (l *Log) PinLeaderStart() {
	if l.start.pin() {
		l.queueForCheckpoint()
	}
}

// SetStart raises the first offset that can be read, and never lowers it. The next round of retention deletes
// the segments before it. The new start survives a crash after SaveStart or the next checkpoint.
func (l *Log) SetStart(o batch.Offset) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.prepareForChange(); err != nil {
		return err
	}
	if o > l.EndOffset() {
		return fmt.Errorf("%s: start offset %d is after the end offset %d: %w", l, o, l.EndOffset(), ErrOffsetOutOfRange)
	}
	l.start.raise(o)
	l.dropDeletedEpochs()
	return nil
}

// StartSaved reports whether LeaderStart is durable, so that SaveStart has nothing to do.
func (l *Log) StartSaved() bool {
	return l.start.isDurable() && !l.epochStartUnsaved()
}

// SaveStart makes the start offset durable. The same write also saves the start offsets of all other logs in
// the directory.
func (l *Log) SaveStart() error {
	if err := l.SaveEpochStart(); err != nil {
		return err
	}
	if l.start.isDurable() {
		return nil
	}
	if err := l.CreateOnDisk(); err != nil {
		return err
	}
	return l.dir.writeCheckpoints(true)
}
