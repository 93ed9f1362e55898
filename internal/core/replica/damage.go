package replica

// Damage says whether a damaged range of the local log can be fetched again.
type Damage uint8

// The states of a damaged range, from best to worst.
const (
	// DamageLocal is assumed at first: an in-sync replica has a better log, so this one leaves the ISR.
	DamageLocal Damage = iota
	// DamageShared means that no in-sync replica can supply the range. Leaving the ISR would only stop writes.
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
)

// Copy describes another replica's copy of a damaged range.
type Copy struct {
	State  CopyState
	InSync bool
}

// AssessDamage returns the state of a range after a failed repair, given the copies of all other replicas.
// Silence changes nothing: a broker that is down may have the last copy, but is no reason to hand over to it.
func AssessDamage(previous Damage, copies []Copy) Damage {
	permanent, inSync, answered := true, 0, 0
	for _, c := range copies {
		// A range that an in-sync replica lacks is uncommitted, and would block all followers of this log.
		if c.State == CopyIntact || c.InSync && c.State == CopyAbsent {
			return DamageLocal
		}
		permanent = permanent && (c.State == CopyDamaged || c.State == CopyAbsent)
		if c.InSync {
			inSync++
			if c.State != CopyUnknown {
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
