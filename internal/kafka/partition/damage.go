package partition

import (
	"sync/atomic"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
)

// Damage records what is known to be wrong with a replica's log, beyond the holes that the log itself lists.
// The start and package repair write most of it, and requests read it. It needs no lock.
//
// Invariant: a stored value is never modified, only replaced, so a reader always sees a whole one.
type Damage struct {
	// missing has the log's gaps, in order. It changes when segments are found missing, when their records
	// turn out to be lost, and when the log is replaced. It may include offsets that were deleted since.
	missing atomic.Pointer[[]startup.Gap]
	// unfitness is set while the log awaits a replacement, and nil otherwise.
	unfitness atomic.Pointer[Unfitness]
	// failedRepairs is replaced after each round of attempts to fill the log's holes.
	failedRepairs atomic.Pointer[FailedRepairs]
	// lowestRead is one more than the lowest offset that consumers have fetched since the scrub last looked,
	// or 0 if they have fetched none.
	lowestRead atomic.Int64
}

// FailedRepair is the outcome of the latest attempt to fill a hole.
type FailedRepair struct {
	Damage      replica.Damage
	LeaderEpoch int32
	Withdraw    bool // The follower leaves the ISR, as replica.ShouldWithdraw has decided.
	CopyDiffers bool // Another replica has the range, but only a new log can take its batches.
}

// FailedRepairs has an entry for each hole whose repair has failed. Others count as replica.DamageLocal.
type FailedRepairs map[*seglog.HoleError]FailedRepair

// FailedRepairs returns what SetFailedRepairs stored. The caller must not modify it.
func (d *Damage) FailedRepairs() FailedRepairs {
	if failed := d.failedRepairs.Load(); failed != nil {
		return *failed
	}
	return nil
}

// SetFailedRepairs replaces the entries of all holes.
func (d *Damage) SetFailedRepairs(failed FailedRepairs) { d.failedRepairs.Store(&failed) }

// storedGaps returns what SetMissing has stored.
func (d *Damage) storedGaps() []startup.Gap {
	if gaps := d.missing.Load(); gaps != nil {
		return *gaps
	}
	return nil
}

// SetMissing sets the log's gaps.
func (d *Damage) SetMissing(gaps []startup.Gap) { d.missing.Store(&gaps) }

// Unfitness says which duties a replica leaves to the others while its log awaits a replacement.
type Unfitness struct {
	HandOver    bool // It gives up the leadership of LeaderEpoch, and then follows as usual.
	LeaderEpoch int32
	Unwritable  bool // It cannot append, so as a follower it leaves the ISR without delaying acks=all.
	Lost        bool // The others lack the same records, so none would do better.
	LacksRoom   bool // The disk has no room for the new log.
}

// rulesOut reports whether the replica gives up a role. u may be nil.
func (u *Unfitness) rulesOut(role *Role) bool {
	if u == nil {
		return false
	}
	if role.Following {
		return u.Unwritable
	}
	return u.HandOver && u.LeaderEpoch == role.LeaderEpoch
}

func (d *Damage) currentUnfitness() *Unfitness { return d.unfitness.Load() }

// SetUnfitness marks the log as awaiting a replacement, or with nil ends that.
func (d *Damage) SetUnfitness(u *Unfitness) { d.unfitness.Store(u) }

// AwaitsReplacement reports whether the log has damage that cannot be repaired in place.
func (d *Damage) AwaitsReplacement() bool { return d.unfitness.Load() != nil }

// LacksLostRecords reports whether such damage is in records that no other replica has.
func (d *Damage) LacksLostRecords() bool {
	u := d.unfitness.Load()
	return u != nil && u.Lost
}

// AwaitsRoom reports whether the replacement of the log waits for disk space.
func (d *Damage) AwaitsRoom() bool {
	u := d.unfitness.Load()
	return u != nil && u.LacksRoom
}

// TrackLowestRead remembers the lowest offset that consumers have fetched, so that the scrub can verify the
// checksums there early: a consumer may be stuck at a damaged batch. It is only a hint, so it tolerates
// races.
func (d *Damage) TrackLowestRead(offset batch.Offset) {
	if lowest := d.lowestRead.Load(); lowest == 0 || int64(offset)+1 < lowest {
		d.lowestRead.Store(int64(offset) + 1)
	}
}

// LowestRead returns the lowest offset that TrackLowestRead has seen since ForgetReads, or -1.
func (d *Damage) LowestRead() batch.Offset { return batch.Offset(d.lowestRead.Load() - 1) }

// ForgetReads resets LowestRead.
func (d *Damage) ForgetReads() { d.lowestRead.Store(0) }
