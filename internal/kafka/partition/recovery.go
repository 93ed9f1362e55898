package partition

import (
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/batch"
)

// Doubt returns how likely it is that the replica lacks records that it once had.
func (p *Partition) Doubt() replica.Doubt { return p.doubt.get() }

// SetDoubt is called with the doubt found on disk, before the replica takes a role.
func (p *Partition) SetDoubt(d replica.Doubt) { p.doubt.set(d, p.Log()) }

// DoubtSettled reports whether the doubt may be removed from the disk. The replica has then caught up and,
// if it must sync its records, has synced those that it copied.
func (p *Partition) DoubtSettled() bool {
	return p.Doubt() == replica.NoDoubt && (p.offsetsAwaitingSync() == 0 || p.doubt.copiesAreSynced(p.Log()))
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
	if !r.Following || !p.doubt.needsLeaderEnd(r.LeaderEpoch) {
		return nil
	}
	return r
}

// SetLeaderEnd records the log end offset of an epoch's leader. The doubt ends when the follower reaches it.
func (p *Partition) SetLeaderEnd(leaderEpoch int32, end batch.Offset) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.LeaderEpoch() == leaderEpoch {
		p.doubt.setLeaderEnd(leaderEpoch, end, p.Log())
	}
}

// catchUpOrLead applies a state that names this broker as the leader. If the replica is in doubt, or the
// election was unclean, it first catches up with the others; see replica.Recovery. The caller holds mu.
func (p *Partition) catchUpOrLead(state *meta.Partition, n *Notifications) {
	mustCatchUp := p.doubt.onElection(p.Role(), state, p.Log(), p.env.ZooKeeper)
	if !mustCatchUp {
		p.becomeLeader(state, n)
		return
	}
	p.Roles.set(&Role{Partition: state, CatchingUp: true})
	p.Fetches.wakeConsumers()
}

// WhileCatchingUp runs fn under the mutex if the replica is still catching up in leaderEpoch.
func (p *Partition) WhileCatchingUp(leaderEpoch int32, fn func(*replica.Recovery, *replica.View)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r := p.Role(); r.CatchingUp && r.LeaderEpoch == leaderEpoch {
		fn(p.doubt.catchUp(), new(p.leaderView()))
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
		p.doubt.endCatchUp()
		p.becomeLeader(p.Role().Partition, &n)
	})
}
