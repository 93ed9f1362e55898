package seglog

import "github.com/kalda/kalda/internal/format/batch"

// A follower's own retention can move its log start beyond the leader's. The log then remembers the leader's
// start, because only that one may be imposed on other replicas. It is stored as the log's entry in the
// checkpoint of start offsets. Apache Kafka and earlier releases ignore an entry before the first segment.

// LeaderStart returns the log start without what only this replica's retention has deleted.
func (l *Log) LeaderStart() batch.Offset {
	if o := l.leaderStart.Load(); o != nil {
		return *o
	}
	return l.StartOffset()
}

// KeepLeaderStart pins LeaderStart at its current value, so that DeleteBefore does not move it. SetStart
// still does. The pinned value is durable after SaveStart.
func (l *Log) KeepLeaderStart() {
	l.dir.mu.Lock() // A checkpoint that is under way must not count as having saved it.
	defer l.dir.mu.Unlock()
	if l.leaderStart.CompareAndSwap(nil, new(l.StartOffset())) {
		l.durableStart.Store(int64(NoOffset))
	}
}

// forgetDurableStart makes the next SaveStart write the checkpoints. If only the first segment's name
// recorded the start, it is lost when that segment is removed.
func (l *Log) forgetDurableStart() {
	l.dir.mu.Lock() // A checkpoint that is under way must not count as having saved it.
	defer l.dir.mu.Unlock()
	l.durableStart.Store(int64(NoOffset))
}

// advanceLeaderStart records that a leader's log starts at offset o. The caller holds mu.
func (l *Log) advanceLeaderStart(o batch.Offset) {
	if o >= l.StartOffset() {
		l.leaderStart.Store(nil)
	} else if o > l.LeaderStart() {
		l.leaderStart.Store(&o)
	}
}
