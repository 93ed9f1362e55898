package replica

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
)

// Position is where a replica's log stands.
type Position struct {
	LogStart, LogEnd batch.Offset
	LastEpoch        batch.Epoch // of the last batch; -1 if there is none
}

// aheadOf orders logs as Raft does. A log that retention has emptied has no epoch, only an end.
func (p Position) aheadOf(other Position) bool {
	if p.LastEpoch != other.LastEpoch && min(p.LastEpoch, other.LastEpoch) >= 0 {
		return p.LastEpoch > other.LastEpoch
	}
	return p.LogEnd > other.LogEnd
}

// minRecoveryWait keeps a short replica.lag.time.max.ms from giving up on brokers that are still starting.
const minRecoveryWait = 10 * time.Second

// Recovery is the state of an uncleanly elected leader before it starts to lead.
//
// After all replicas crash, the controller cannot know which of them lost unsynced records, and elects the
// last leader (KIP-966). If that one led at once, the others would truncate to its log. So it first learns
// their positions from their fetches and copies what the most complete log has. That log holds every
// committed record if any in-sync replica kept its data.
type Recovery struct {
	waitForFenced bool
	progressAt    time.Time
	positions     map[meta.NodeID]Position
	abandoned     []meta.NodeID
}

// NewRecovery starts the recovery of a leader epoch. The last leader also waits for replicas that are down.
// Any other replica was elected because an operator chose availability, and waits only for live ones.
func NewRecovery(now time.Time, wasLastLeader bool) *Recovery {
	return &Recovery{waitForFenced: wasLastLeader, progressAt: now, positions: map[meta.NodeID]Position{}}
}

// OnFetch records the position of another replica. A withdrawn one does not tell where its log ends.
func (r *Recovery) OnFetch(id meta.NodeID, at Position) {
	if !at.Withdrawn() {
		r.positions[id] = at
	}
}

// OnCopy takes the outcome of a copy step. It reports whether the source has failed for too long, and is
// given up.
func (r *Recovery) OnCopy(v *View, source meta.NodeID, progressed bool) (abandoned bool) {
	if progressed {
		r.progressAt = v.Now
	} else if abandoned = r.expired(v); abandoned {
		r.abandoned = append(r.abandoned, source)
	}
	return abandoned
}

func (r *Recovery) expired(v *View) bool {
	return v.Now.Sub(r.progressAt) > max(v.MaxLag, minRecoveryWait)
}

// RecoveryStep says what to do next: lead if Done, else copy from Source, or wait if that is meta.NoNode.
type RecoveryStep struct {
	Done        bool
	Source      meta.NodeID
	Local, Best Position
	Unheard     []meta.NodeID // the replicas whose position is unknown
}

// Plan returns the next step for a leader whose log stands at local.
func (r *Recovery) Plan(v *View, state *meta.Partition, local Position) RecoveryStep {
	step := RecoveryStep{Source: meta.NoNode, Local: local, Best: local}
	wait := false
	for _, id := range state.Replicas {
		switch at, heard := r.positions[id]; {
		case id == state.Leader || slices.Contains(r.abandoned, id):
		case !heard:
			step.Unheard = append(step.Unheard, id)
			wait = wait || r.waitForFenced || v.Brokers.Broker(id).Active()
		case at.aheadOf(step.Best):
			step.Source, step.Best = id, at
		}
	}
	step.Done = step.Source == meta.NoNode && (!wait || r.expired(v))
	return step
}
