package partition

import (
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
)

// NeedsNewLog reports whether a part of the log cannot be read, and an in-sync replica has that part. The
// replica then gives up its leadership and leaves the ISR, so that ReplaceLog can follow.
func (p *Partition) NeedsNewLog() bool { return p.needsNewLog.Load() }

// SetNeedsNewLog sets the result of NeedsNewLog.
func (p *Partition) SetNeedsNewLog(needs bool) { p.needsNewLog.Store(needs) }

// ReplaceLog gives a follower outside the ISR the empty log that replace returns. The caller has saved the
// replica's doubt.
func (p *Partition) ReplaceLog(leaderEpoch int32, replace func() (*seglog.Log, error)) error {
	return p.asFollower(leaderEpoch, func() error {
		if p.Role().InISR(p.env.NodeID) {
			return ErrRoleChanged
		}
		p.SetDoubt(replica.DoubtLost)
		p.matched, p.logReplaced = nil, true
		log, err := replace()
		if err != nil {
			return err
		}
		p.producersLoaded.Store(false)
		p.lso.Store(0)
		p.savedStart.Store(0)
		p.SetLog(p.Dir(), log, 0)
		p.SetNeedsNewLog(false)
		p.consumers.WakeAll()
		return nil
	})
}
