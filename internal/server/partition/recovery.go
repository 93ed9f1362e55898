package partition

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
)

// SuspectLoss makes the replica catch up before it leads, unless it has done so as a follower by then. A
// controller in ZooKeeper mode does not learn that a broker lost power, and elects it as if it were complete.
func (p *Partition) SuspectLoss() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mayLackRecords = true
}

// catchUpOrLead takes a state that names this broker as the leader. After an unclean election the replica
// first catches up with the others: see replica.Recovery. The caller holds mu.
func (p *Partition) catchUpOrLead(state *meta.Partition, n *Notifications) {
	old := p.Role()
	if !state.Recovering && !p.mayLackRecords || len(state.Replicas) == 1 || old.Leading {
		p.recovery = nil
		p.lead(state, n)
		return
	}
	if !old.CatchingUp || old.LeaderEpoch != state.LeaderEpoch {
		wasLastLeader := old.CatchingUp || p.mayLackRecords || slices.Contains(old.LastELR, state.Leader)
		p.recovery = replica.NewRecovery(time.Now(), wasLastLeader)
		p.consumers.WakeAll()
	}
	p.role.Store(&Role{Partition: state, CatchingUp: true})
}

// whileCatchingUp runs fn under the mutex if the replica is still catching up in leaderEpoch.
func (p *Partition) whileCatchingUp(leaderEpoch int32, fn func(*replica.View)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r := p.Role(); r.CatchingUp && r.LeaderEpoch == leaderEpoch {
		fn(new(p.view()))
	}
}

// RecordPosition notes where another replica's log stands, from a fetch that is refused.
func (p *Partition) RecordPosition(leaderEpoch int32, id meta.NodeID, at Position) {
	p.whileCatchingUp(leaderEpoch, func(*replica.View) {
		if slices.Contains(p.Role().Replicas, id) {
			p.recovery.OnFetch(id, at)
		}
	})
}

// PlanCatchUp returns the next step of catching up. It says to wait if the role has changed or the log fails.
func (p *Partition) PlanCatchUp(leaderEpoch int32) replica.RecoveryStep {
	step := replica.RecoveryStep{Source: meta.NoNode}
	if local, err := p.FetchPosition(leaderEpoch); err == nil {
		p.whileCatchingUp(leaderEpoch, func(v *replica.View) {
			step = p.recovery.Plan(v, p.Role().Partition, local)
		})
	}
	return step
}

// OnCopyResult takes the outcome of a step that copied from source.
func (p *Partition) OnCopyResult(leaderEpoch int32, source meta.NodeID, err error) {
	p.whileCatchingUp(leaderEpoch, func(v *replica.View) {
		if p.recovery.OnCopy(v, source, err == nil) {
			p.env.Log.Error("cannot copy from a replica that is ahead; its newest records may be lost",
				"partition", p.String(), "replica", source, "error", err)
		}
	})
}

// FinishCatchUp starts the leadership.
func (p *Partition) FinishCatchUp(leaderEpoch int32) {
	var n Notifications
	defer n.Wake()
	p.whileCatchingUp(leaderEpoch, func(*replica.View) {
		p.recovery = nil
		p.lead(p.Role().Partition, &n)
	})
}
