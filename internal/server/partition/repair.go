package partition

import (
	"slices"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
)

// ReportDamage has the batch at an offset verified, and reports whether it can be expected to be repaired
// from another in-sync replica.
func (p *Partition) ReportDamage(at batch.Offset) (repairable bool) {
	if p.Offline() || len(p.Role().ISR) < 2 {
		return false
	}
	if _, _, err := p.Log().Scrub(at, 1); err != nil {
		_ = p.StorageError("verifying a batch", err)
	}
	hole := p.unrepairable.Load() // Holes are repaired in order, so the earlier ones have had their turn.
	return hole == nil || at >= hole.Next
}

// MarkUnrepairable records that every other in-sync replica is damaged in this range too.
func (p *Partition) MarkUnrepairable(hole *seglog.HoleError) { p.unrepairable.Store(hole) }

// Repair fills a hole with the entries that an in-sync replica sent in a leader epoch.
func (p *Partition) Repair(leaderEpoch int32, hole *seglog.HoleError, entries []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.LeaderEpoch() != leaderEpoch || p.removed {
		return ErrRoleChanged
	}
	replay, err := p.Log().Splice(p.env.Now().UnixMilli(), hole, entries)
	if err != nil || !replay {
		return err
	}
	p.producersLoaded.Store(false)
	return p.loadProducers()
}

// LaggingOffsets returns the offsets that followers which are behind this leader will fetch next.
func (p *Partition) LaggingOffsets() []batch.Offset {
	if r := p.Role(); !r.Leading || len(r.ISR) == len(r.Replicas) && p.HW() == p.LEO() || !p.mu.TryLock() {
		return nil
	}
	defer p.mu.Unlock()
	if p.leader == nil {
		return nil
	}
	return slices.DeleteFunc(p.leader.FollowerEnds(), func(o batch.Offset) bool { return o < 0 || o >= p.LEO() })
}

// NoteRead remembers the lowest offset that consumers have fetched. It is a hint, so a race may lose one.
func (p *Partition) NoteRead(offset batch.Offset) {
	if lowest := p.lowestRead.Load(); lowest == 0 || int64(offset)+1 < lowest {
		p.lowestRead.Store(int64(offset) + 1)
	}
}

// LowestRead returns the lowest offset that NoteRead has seen since ForgetReads, or -1.
func (p *Partition) LowestRead() batch.Offset { return batch.Offset(p.lowestRead.Load() - 1) }

// ForgetReads resets LowestRead.
func (p *Partition) ForgetReads() { p.lowestRead.Store(0) }

// dropDamagedTail cuts a hole off the end of a follower that is out of sync. How many offsets such a hole
// held is an estimate, so the next fetch might begin in the middle of a batch. The caller holds mu.
func (p *Partition) dropDamagedTail() error {
	for _, hole := range p.Log().Holes() {
		if hole.Next == p.LEO() && !p.Role().InISR(p.env.NodeID) {
			return p.reported("truncate", p.truncate(hole.First, false))
		}
	}
	return nil
}
