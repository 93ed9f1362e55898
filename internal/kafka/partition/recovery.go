package partition

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/batch"
)

// Doubt returns how likely it is that the replica lacks records that it once had.
func (p *Partition) Doubt() replica.Doubt { return replica.Doubt(p.doubt.Load()) }

// SetDoubt is called with the doubt found on disk, before the replica takes a role.
func (p *Partition) SetDoubt(d replica.Doubt) {
	if log := p.Log(); log != nil && d < p.Doubt() {
		p.endAfterDoubt.Store(int64(log.EndOffset()))
	}
	p.doubt.Store(uint32(d))
}

// DoubtSettled reports whether the doubt may be removed from the disk. The replica has then caught up and,
// if it must sync its records, has synced those that it copied.
func (p *Partition) DoubtSettled() bool {
	return p.Doubt() == replica.NoDoubt &&
		(p.offsetsAwaitingSync() == 0 || p.Log().SyncedEnd() >= batch.Offset(p.endAfterDoubt.Load()))
}

// matchedLeader describes the leader from which a follower in doubt has fetched successfully, which shows
// that the follower's log is a prefix of the leader's.
type matchedLeader struct {
	epoch int32
	end   batch.Offset // the leader's log end offset, or -1 until SetLeaderEnd
}

// updateDoubtAfterFetch lowers the doubt after a successful fetch whose records have been appended. The
// caller holds mu.
func (p *Partition) updateDoubtAfterFetch(f Fetched) {
	role := p.Role()
	if p.Doubt() == replica.NoDoubt || !role.Following {
		return
	}
	first := p.matched == nil || p.matched.epoch != role.LeaderEpoch
	if first {
		p.matched = &matchedLeader{epoch: role.LeaderEpoch, end: -1}
	}
	outcome := replica.FetchOutcome{
		InISR: role.InISR(p.env.NodeID), LogEnd: p.LEO(), LeaderHighWatermark: f.HighWatermark,
		LeaderEnd: p.matched.end, Empty: len(f.Records) == 0,
	}
	if !outcome.Empty && p.LEO() > p.LogStart() {
		last, err := p.Log().EpochAt(p.LEO() - 1)
		outcome.CurrentEpoch = err == nil && last == batch.Epoch(role.LeaderEpoch)
	}
	p.SetDoubt(p.Doubt().AfterFetch(outcome))
	if first && p.Doubt() != replica.NoDoubt {
		p.env.AskLeaderEnd()
	}
}

// NeedsLeaderEnd returns the role of a follower that needs SetLeaderEnd to end its doubt, or nil. The
// follower need not be in the ISR yet, because the answer should arrive before it can be elected.
func (p *Partition) NeedsLeaderEnd() *Role {
	if p.Doubt() == replica.NoDoubt {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.Role()
	if !r.Following || p.matched == nil || *p.matched != (matchedLeader{r.LeaderEpoch, -1}) {
		return nil
	}
	return r
}

// SetLeaderEnd records the log end offset of an epoch's leader. The doubt ends when the follower reaches it.
func (p *Partition) SetLeaderEnd(leaderEpoch int32, end batch.Offset) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.LeaderEpoch() == leaderEpoch && p.matched != nil && p.matched.epoch == leaderEpoch {
		p.matched.end = end
		p.SetDoubt(p.Doubt().AfterFetch(replica.FetchOutcome{InISR: true, LogEnd: p.LEO(), LeaderEnd: end}))
	}
}

// catchUpOrLead applies a state that names this broker as the leader. If the replica is in doubt, or the
// election was unclean, it first catches up with the others; see replica.Recovery. The caller holds mu.
func (p *Partition) catchUpOrLead(state *meta.Partition, n *Notifications) {
	switch old := p.Role(); {
	case old.Leading || len(state.Replicas) == 1:
		p.recovery = nil
	case !old.CatchingUp || old.LeaderEpoch != state.LeaderEpoch:
		p.recovery = replica.NewRecovery(time.Now(), p.doubtAsLeader(state), old.Partition, state, p.env.ZooKeeper)
	case old.Recovering && !state.Recovering: // An operator has asked for an unclean election.
		p.recovery.Force()
	}
	if p.recovery == nil {
		p.becomeLeader(state, n)
		return
	}
	p.role.Store(&Role{Partition: state, CatchingUp: true})
	p.consumers.WakeAll()
}

// doubtAsLeader returns the doubt with which the replica is elected in state. The caller holds mu.
func (p *Partition) doubtAsLeader(state *meta.Partition) replica.Doubt {
	if !state.Recovering {
		return p.Doubt()
	}
	latest, _ := p.Log().LatestEpoch() // An unreadable log has none. The catch-up reports the error.
	return p.Doubt().WhenRecovering(state, latest)
}

// WhileCatchingUp runs fn under the mutex if the replica is still catching up in leaderEpoch.
func (p *Partition) WhileCatchingUp(leaderEpoch int32, fn func(*replica.Recovery, *replica.View)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r := p.Role(); r.CatchingUp && r.LeaderEpoch == leaderEpoch {
		fn(p.recovery, new(p.leaderView()))
	}
}

// RecordPosition records another replica's position, from a fetch that is refused because this replica is
// still catching up. expired is the number of offsets that only the other replica's own retention has
// deleted; see tags.ExpiredLocally.
func (p *Partition) RecordPosition(leaderEpoch int32, id meta.NodeID, at Position, expired batch.Offset) {
	p.WhileCatchingUp(leaderEpoch, func(r *replica.Recovery, _ *replica.View) {
		if id != p.env.NodeID && slices.Contains(p.Role().Replicas, id) {
			r.OnFetch(id, at)
			r.OnExpiredLocally(id, expired)
		}
	})
}

// FinishCatchUp starts the leadership.
func (p *Partition) FinishCatchUp(leaderEpoch int32) {
	var n Notifications
	defer n.Wake()
	p.WhileCatchingUp(leaderEpoch, func(*replica.Recovery, *replica.View) {
		p.recovery = nil
		p.becomeLeader(p.Role().Partition, &n)
	})
}
