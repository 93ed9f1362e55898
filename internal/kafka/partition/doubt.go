package partition

import (
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
)

// doubtState tracks whether a replica may lack records that it once had, and its way back to certainty. A
// follower gets there by reaching the end of its leader's log, and an elected replica by a catch-up.
//
// The partition's mu guards matched and recovery, and every lowering of the level. The level can be read
// without it.
//
// Invariant: endWhenLowered is stored before the level falls. So whoever sees NoDoubt also sees the offset
// up to which the log must be synced before the doubt may be removed from the disk.
type doubtState struct {
	// level is a replica.Doubt. The start sets it, and SetLog may raise it from DoubtSynced to DoubtTorn. It
	// falls to NoDoubt once the replica has caught up.
	level atomic.Uint32
	// endWhenLowered is the log end offset at the time when the level last fell.
	endWhenLowered atomic.Int64
	// matched is the last leader from which the replica has fetched while in doubt, or nil.
	matched *matchedLeader
	// recovery is the catch-up of an elected replica. It is nil once the replica leads or is deposed.
	recovery *replica.Recovery
}

// matchedLeader describes the leader from which a follower in doubt has fetched successfully, which shows
// that the follower's log is a prefix of the leader's.
type matchedLeader struct {
	epoch int32
	end   batch.Offset // the leader's log end offset, or -1 until setLeaderEnd
}

func (d *doubtState) get() replica.Doubt { return replica.Doubt(d.level.Load()) }

// set changes the level. log is nil if the replica has none yet.
func (d *doubtState) set(level replica.Doubt, log *seglog.Log) {
	if log != nil && level < d.get() {
		d.endWhenLowered.Store(int64(log.EndOffset()))
	}
	d.level.Store(uint32(level))
}

// copiesAreSynced reports whether the records that the log had when the level last fell are durable.
func (d *doubtState) copiesAreSynced(log *seglog.Log) bool {
	return log.SyncedEnd() >= batch.Offset(d.endWhenLowered.Load())
}

// afterFetch lowers the level after a successful fetch whose records have been appended to log. It reports
// whether needsLeaderEnd has become true.
func (d *doubtState) afterFetch(self meta.NodeID, role *Role, log *seglog.Log, f Fetched) (askLeader bool) {
	if d.get() == replica.NoDoubt || !role.Following {
		return false
	}
	first := !d.hasMatched(role.LeaderEpoch)
	if first {
		d.matched = &matchedLeader{epoch: role.LeaderEpoch, end: -1}
	}
	outcome := replica.FetchOutcome{
		InISR: role.InISR(self), LogEnd: log.EndOffset(), LeaderHighWatermark: f.HighWatermark,
		LeaderEnd: d.matched.end, Empty: len(f.Records) == 0,
	}
	if !outcome.Empty && log.EndOffset() > log.LogStart() {
		last, err := log.EpochAt(log.EndOffset() - 1)
		outcome.CurrentEpoch = err == nil && last == batch.Epoch(role.LeaderEpoch)
	}
	d.set(d.get().AfterFetch(outcome), log)
	return first && d.get() != replica.NoDoubt
}

func (d *doubtState) hasMatched(leaderEpoch int32) bool {
	return d.matched != nil && d.matched.epoch == leaderEpoch
}

// needsLeaderEnd reports whether the replica has fetched from an epoch's leader, but does not know where
// that leader's log ends.
func (d *doubtState) needsLeaderEnd(leaderEpoch int32) bool {
	return d.hasMatched(leaderEpoch) && d.matched.end == -1
}

// setLeaderEnd records the log end offset of an epoch's leader, and ends the doubt if log has reached it.
// Before a fetch from that leader it does nothing, because the two logs may have diverged.
func (d *doubtState) setLeaderEnd(leaderEpoch int32, end batch.Offset, log *seglog.Log) {
	if !d.hasMatched(leaderEpoch) {
		return
	}
	d.matched.end = end
	d.set(d.get().AfterFetch(replica.FetchOutcome{InISR: true, LogEnd: log.EndOffset(), LeaderEnd: end}), log)
}

// onElection begins, continues or skips the catch-up for a state that names this broker as the leader. old
// is the replica's role so far.
func (d *doubtState) onElection(
	old *Role, state *meta.Partition, log *seglog.Log, zooKeeper bool,
) (mustCatchUp bool) {
	switch {
	case old.Leading || len(state.Replicas) == 1:
		d.recovery = nil
	case !old.CatchingUp || old.LeaderEpoch != state.LeaderEpoch:
		now := time.Now()
		d.recovery = replica.NewRecovery(now, d.levelAsLeader(state, log), old.Partition, state, zooKeeper)
	case old.Recovering && !state.Recovering: // An operator has asked for an unclean election.
		d.recovery.Force()
	}
	return d.recovery != nil
}

// levelAsLeader returns the doubt with which the replica is elected in state.
func (d *doubtState) levelAsLeader(state *meta.Partition, log *seglog.Log) replica.Doubt {
	if !state.Recovering {
		return d.get()
	}
	latest, _ := log.LatestEpoch() // An unreadable log has none. The catch-up reports the error.
	return d.get().WhenRecovering(state, latest)
}

// catchUp returns the catch-up in progress, or nil.
func (d *doubtState) catchUp() *replica.Recovery { return d.recovery }

// endCatchUp drops the catch-up, whether or not it is complete. The level stays until the replica leads.
func (d *doubtState) endCatchUp() { d.recovery = nil }
