package partition

import (
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/batch"
)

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

// doubtAsLeader returns the doubt with which the replica is elected in state. The caller holds mu.
func (p *Partition) doubtAsLeader(state *meta.Partition) replica.Doubt {
	if !state.Recovering {
		return p.Doubt()
	}
	latest, _ := p.Log().LatestEpoch() // An unreadable log has none. The catch-up reports the error.
	return p.Doubt().WhenRecovering(state, latest)
}
