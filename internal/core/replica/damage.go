package replica

import (
	"slices"

	"github.com/kalda/kalda/internal/format/batch"
)

// Damage says whether a damaged range of the local log can be fetched again.
type Damage uint8

// The states of a damaged range, from best to worst.
const (
	// DamageLocal is assumed at first: an in-sync replica has a better log, so this one leaves the ISR.
	DamageLocal Damage = iota
	// DamageShared means that no in-sync replica has identical batches. Leaving the ISR would only stop writes.
	DamageShared
	// DamagePermanent means that every replica has answered, and none has the range. Readers stop waiting.
	DamagePermanent
)

// CopyState is what another replica answered when it was asked for a damaged range.
type CopyState uint8

// The answers.
const (
	CopyUnknown     CopyState = iota // It did not answer.
	CopyIntact                       // It sent the range, which could not be stored.
	CopyDamaged                      // It is damaged there too.
	CopyUncommitted                  // It has the range, but does not serve past its high watermark.
	CopyAbsent                       // Its log does not include the range.
	CopyUnverified                   // It has the offsets, but its records may be different ones.
	CopyDiffers                      // Its batches differ, so only a new log can take them.
)

// Copy describes another replica's copy of a damaged range.
type Copy struct {
	State  CopyState
	InSync bool
	Leader bool
}

// AssessDamage returns the state of a range after a failed repair, given the copies of all other replicas.
// Silence changes nothing: a broker that is down may have the last copy, but is no reason to hand over to it.
func AssessDamage(previous Damage, copies []Copy) Damage {
	if slices.ContainsFunc(copies, func(c Copy) bool { return c.State == CopyDiffers }) {
		return DamageShared // The log stays in service until its replacement is complete.
	}
	permanent, inSync, answered := true, 0, 0
	for _, c := range copies {
		// A range that an in-sync replica lacks is uncommitted, and would block all followers of this log.
		if c.State == CopyIntact || c.InSync && c.State == CopyAbsent {
			return DamageLocal
		}
		permanent = permanent && (c.State == CopyDamaged || c.State == CopyAbsent)
		if c.InSync {
			inSync++
			if c.State != CopyUnknown && c.State != CopyUnverified {
				answered++
			}
		}
	}
	switch {
	case permanent:
		return DamagePermanent
	case inSync > 0 && answered == inSync:
		return max(previous, DamageShared)
	}
	return previous
}

// ShouldWithdraw reports whether a follower stays out of the ISR after a failed repair. It does so only while
// the leader may still supply the range. Otherwise it has to follow: that is how it learns that the range was
// deleted or has diverged, and how an uncommitted range gets committed.
func ShouldWithdraw(damage Damage, copies []Copy) bool {
	return damage == DamageLocal && !slices.ContainsFunc(copies, func(c Copy) bool {
		return c.Leader && c.State != CopyUnknown && c.State != CopyIntact
	})
}

// WithdrawnPosition is what a damaged follower reports to stay out of the ISR: its log up to the damage, so
// that any leader sees it lagging. Not fetching would leave it in the ISR of an idle partition. The log start
// is the protocol's value for unknown, which tells such a position from the real end of a log.
func WithdrawnPosition(intactEnd batch.Offset, lastEpoch batch.Epoch) Position {
	return Position{LogStart: -1, LogEnd: intactEnd, LastEpoch: lastEpoch}
}

// Withdrawn reports whether p is a WithdrawnPosition.
func (p Position) Withdrawn() bool { return p.LogStart < 0 }
