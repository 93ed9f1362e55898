package partition

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// CanRepair reports whether a hole may be filled now. Above its high watermark, a follower may still diverge
// from the leader, so a follower in the ISR waits until the watermark has passed the hole. A follower outside
// the ISR cannot wait, because fetching past the hole would admit it to the ISR.
func (p *Partition) CanRepair(role *Role, hole *seglog.HoleError) bool {
	if role.Leading {
		return true
	}
	return role.Following && (hole.Next <= p.HW() || !role.InISR(p.env.NodeID))
}

// HasLocalDamage reports whether the log has a hole that the other in-sync replicas are not known to share.
//
// On a leader, a repair must also have failed in this epoch. So if all replicas are damaged, the followers
// leave the ISR first and the leader stays. Otherwise they could all leave and rejoin together forever.
func (p *Partition) HasLocalDamage() bool {
	return !p.Offline() && slices.ContainsFunc(p.Log().Holes(), func(hole *seglog.HoleError) bool {
		role := p.Role()
		last, failed := p.Damage.FailedRepairs()[hole]
		if role.Leading && (!failed || last.LeaderEpoch != role.LeaderEpoch) {
			return false
		}
		return p.CanRepair(role, hole) && last.Damage == replica.DamageLocal
	})
}

// Withdrawn reports whether this follower keeps itself out of the ISR because of damage.
func (p *Partition) Withdrawn() bool { return p.UnfitForRole() || p.holeKeepingOutOfISR() != nil }

// holeKeepingOutOfISR returns the first hole that keeps this follower out of the ISR, or nil. A member of the
// ISR leaves only after a repair has failed. While the leader recovers from an unclean election, the follower
// reports its whole log, so the result is nil.
func (p *Partition) holeKeepingOutOfISR() *seglog.HoleError {
	role := p.Role()
	if !role.Following || role.Recovering {
		return nil
	}
	for _, hole := range p.Log().Holes() {
		last, failed := p.Damage.FailedRepairs()[hole]
		awaitsFirstRepair := !failed && !role.InISR(p.env.NodeID)
		if p.CanRepair(role, hole) && (last.Withdraw || awaitsFirstRepair) {
			return hole
		}
	}
	return nil
}

// ReportDamage verifies the batch at an offset, and reports whether another replica may still have it.
func (p *Partition) ReportDamage(at batch.Offset) (repairable bool) {
	if replicated := len(p.Role().Replicas) > 1; !replicated || p.Offline() {
		return replicated
	}
	if _, _, err := p.Log().Scrub(at, 1); err != nil {
		_ = p.ReportStorageError("verifying a batch", err)
	}
	holes := p.Log().Holes()
	i := slices.IndexFunc(holes, func(hole *seglog.HoleError) bool { return at < hole.Next })
	return i < 0 || p.awaitsRepair(holes[i]) // Without a hole, it was repaired since the read.
}

// ReportChecksumError verifies the batch at an offset after a reader found it damaged, and returns the error
// code for that reader.
func (p *Partition) ReportChecksumError(at batch.Offset) kerr.Code {
	if _, _, err := p.Log().Scrub(at, 1); err != nil {
		return p.ReportReadError(at, err)
	}
	for _, hole := range p.Log().Holes() {
		if hole.First <= at && at < hole.Next {
			return p.ReportReadError(at, hole)
		}
	}
	return kerr.KafkaStorageError // It was repaired or truncated since the read.
}

// awaitsRepair reports whether another replica may still have the records of a hole.
func (p *Partition) awaitsRepair(hole *seglog.HoleError) bool {
	return len(p.Role().Replicas) > 1 && p.Damage.FailedRepairs()[hole].Damage != replica.DamagePermanent
}

// Repair fills a hole with the entries that another replica sent in a leader epoch.
func (p *Partition) Repair(leaderEpoch int32, hole *seglog.HoleError, entries []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.LeaderEpoch() != leaderEpoch || p.removed {
		return ErrRoleChanged
	}
	replay, err := p.Log().Splice(hole, entries)
	if !replay {
		return err
	}
	p.producers.invalidate()
	return errors.Join(err, p.loadProducers())
}

// CheckRepaired fails if there is damage between two offsets that this broker may still repair with another
// replica's copy.
func (p *Partition) CheckRepaired(from, to batch.Offset) error {
	for _, hole := range p.Log().Holes() {
		if hole.First < to && hole.Next > from && p.awaitsRepair(hole) {
			return fmt.Errorf("waiting until this broker has repaired the segment with another replica's copy: %w", hole)
		}
	}
	return p.CheckComplete(from, to)
}
