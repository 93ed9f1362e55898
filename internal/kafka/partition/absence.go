package partition

import (
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
)

// IsFetchedBy reports whether this replica leads, and another has fetched from it lately.
func (p *Partition) IsFetchedBy(id meta.NodeID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leader != nil && p.leader.IsFetching(time.Now(), id)
}

// AbsenceBound returns the Bound of a replica.Absence that has lasted for the given time. ok is false while
// this log may lack records that the absent replica has.
func (p *Partition) AbsenceBound(lasted time.Duration) (bound Position, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	role := p.Role()
	hasCaughtUp := role.Following && role.InISR(p.env.NodeID) && p.Doubt() == replica.NoDoubt &&
		lasted >= replica.FollowerAbsenceDelay(p.env.MaxLag)
	hasAllRecords := role.Leading || hasCaughtUp
	if !hasAllRecords || p.Roles.Deferred() != nil {
		return bound, false
	}
	bound = Position{LogStart: p.LogStart(), LogEnd: p.LEO(), LastEpoch: seglog.NoEpoch}
	var err error
	if bound.LogEnd > bound.LogStart {
		bound.LastEpoch, err = p.Log().EpochAt(bound.LogEnd - 1)
	}
	return bound, err == nil && bound.LogEnd == p.LEO() // Loading the log may move its end.
}
