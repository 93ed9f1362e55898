package partition

import (
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
)

// FailedRepair is the outcome of the latest attempt to fill a hole.
type FailedRepair struct {
	Damage      replica.Damage
	LeaderEpoch int32
	Withdraw    bool // see replica.ShouldWithdraw
	CopyDiffers bool // Another replica has the range, but only a new log can take its batches.
}

// FailedRepairs has an entry for each hole whose repair has failed. Others count as replica.DamageLocal.
type FailedRepairs map[*seglog.HoleError]FailedRepair

// FailedRepairs returns what SetFailedRepairs stored. The caller must not modify it.
func (p *Partition) FailedRepairs() FailedRepairs {
	if failed := p.failedRepairs.Load(); failed != nil {
		return *failed
	}
	return nil
}

// SetFailedRepairs replaces the entries of all holes.
func (p *Partition) SetFailedRepairs(failed FailedRepairs) { p.failedRepairs.Store(&failed) }

// SetMissing sets the log's gaps.
func (p *Partition) SetMissing(gaps []startup.Gap) { p.missing.Store(&gaps) }

// Unfitness says which duties a replica leaves to the others while its log awaits a replacement.
type Unfitness struct {
	HandOver    bool // It gives up the leadership of LeaderEpoch, and then follows as usual.
	LeaderEpoch int32
	Unwritable  bool // It cannot append, so as a follower it leaves the ISR without delaying acks=all.
	Lost        bool // The others lack the same records, so none would do better.
	LacksRoom   bool // The disk has no room for the new log.
}

// SetUnfitness marks the log as awaiting a replacement, or with nil ends that.
func (p *Partition) SetUnfitness(u *Unfitness) { p.unfitness.Store(u) }

// AwaitsReplacement reports whether the log has damage that cannot be repaired in place.
func (p *Partition) AwaitsReplacement() bool { return p.unfitness.Load() != nil }

// LacksLostRecords reports whether such damage is in records that no other replica has.
func (p *Partition) LacksLostRecords() bool {
	u := p.unfitness.Load()
	return u != nil && u.Lost
}

// AwaitsRoom reports whether the replacement of the log waits for disk space.
func (p *Partition) AwaitsRoom() bool {
	u := p.unfitness.Load()
	return u != nil && u.LacksRoom
}

// UnfitForRole reports whether the replica gives up its present role; see Unfitness.
func (p *Partition) UnfitForRole() bool {
	u, role := p.unfitness.Load(), p.Role()
	if u == nil {
		return false
	}
	if role.Following {
		return u.Unwritable
	}
	return u.HandOver && u.LeaderEpoch == role.LeaderEpoch
}

// TrackLowestRead remembers the lowest offset that consumers have fetched, so that the scrub can verify the
// checksums there early: a consumer may be stuck at a damaged batch. It is only a hint, so it tolerates
// races.
func (p *Partition) TrackLowestRead(offset batch.Offset) {
	if lowest := p.lowestRead.Load(); lowest == 0 || int64(offset)+1 < lowest {
		p.lowestRead.Store(int64(offset) + 1)
	}
}

// LowestRead returns the lowest offset that TrackLowestRead has seen since ForgetReads, or -1.
func (p *Partition) LowestRead() batch.Offset { return batch.Offset(p.lowestRead.Load() - 1) }

// ForgetReads resets LowestRead.
func (p *Partition) ForgetReads() { p.lowestRead.Store(0) }
