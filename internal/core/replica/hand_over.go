package replica

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
)

// A leader that no follower reaches would shrink the ISR to itself, and then commit nothing. So its request
// for that shrink also names successors, and a controller that understands this elects one of them instead.
// Either outcome raises the partition epoch, which makes every copy of the request stale. The whole argument
// is in docs/dev/leader-changes.md.

// maxWitnessWait bounds how long a shrink waits for FindWitnesses.
const maxWitnessWait = 15 * time.Second

// FindWitnesses returns the brokers that are fit to lead, and have just failed to reach this one. It does not
// block: known is false while they are being asked.
type FindWitnesses func() (witnesses []meta.NodeID, known bool)

// handOver is what a leader needs to choose its successors.
type handOver struct {
	// acknowledgedEnd is the end of the records that this leader has acknowledged without waiting for a commit.
	acknowledgedEnd batch.Offset
	// inheritedEnd is the end of the records that an earlier leader may have acknowledged in that way.
	inheritedEnd batch.Offset
	predecessor  meta.NodeID // the leader from which it has copied those, or meta.NoNode

	lastFetch    time.Time // of any follower
	waitingSince time.Time // for witnesses; zero after each fetch
	declined     bool      // The controller has refused an offer since the last fetch.
}

func (h *handOver) onFetch(now time.Time) {
	h.lastFetch, h.waitingSince, h.declined = now, time.Time{}, false
}

// SetPredecessor takes the state in which this replica followed until it was elected.
func (l *Leader) SetPredecessor(followed *meta.Partition) {
	if followed.LeaderEpoch+1 == l.state.LeaderEpoch {
		l.handOver.predecessor = followed.Leader
	}
}

// KeepAcknowledgments takes over what this broker has acknowledged in its previous leader epoch.
func (l *Leader) KeepAcknowledgments(previous *Leader) {
	if previous.state.LeaderEpoch+1 == l.state.LeaderEpoch {
		h, old := &l.handOver, &previous.handOver
		h.acknowledgedEnd, h.inheritedEnd, h.predecessor = old.acknowledgedEnd, old.inheritedEnd, old.predecessor
	}
}

// IsHandingOver reports whether the controller may elect a successor at this leader's request.
func (l *Leader) IsHandingOver() bool { return l.pending != nil && len(l.pending.Successors) > 0 }

// AcknowledgeEarly reports whether the log up to end may be acknowledged before it is committed, as for
// acks=0 and acks=1. If so, only a follower that has those records can become a successor.
func (l *Leader) AcknowledgeEarly(end batch.Offset) bool {
	if l.IsHandingOver() {
		return false
	}
	l.handOver.acknowledgedEnd = max(l.handOver.acknowledgedEnd, end)
	return true
}

// planSuccessors returns the successors for a change that leaves the leader alone in the ISR, or says that
// the change must wait.
func (l *Leader) planSuccessors(v *View) (successors []meta.NodeID, wait bool) {
	h := &l.handOver
	commitsAlone := l.state.EffectiveMinISR(v.MinISR) <= 1
	isReached := v.Now.Sub(h.lastFetch) <= v.MaxLag/2
	if v.Witnesses == nil || commitsAlone || isReached || h.declined {
		return nil, false
	}
	for i := range l.followers {
		if f := &l.followers[i]; l.hasAllAcknowledged(v, f) {
			successors = append(successors, f.Replica)
		}
	}
	if len(successors) == 0 {
		return nil, false
	}
	witnesses, known := v.Witnesses()
	if !known {
		if h.waitingSince.IsZero() {
			h.waitingSince = v.Now
		}
		return nil, v.Now.Sub(h.waitingSince) < maxWitnessWait
	}
	isNoWitness := func(id meta.NodeID) bool { return !slices.Contains(witnesses, id) }
	return slices.DeleteFunc(successors, isNoWitness), false
}

// hasAllAcknowledged reports whether a follower could lead without the loss of an acknowledged record.
func (l *Leader) hasAllAcknowledged(v *View, f *follower) bool {
	if !l.InISR(f.Replica) || f.lostRecords(v) {
		return false
	}
	h, end := &l.handOver, max(f.LogEnd, v.HighWatermark)
	hasInherited := end >= h.inheritedEnd || f.Replica == h.predecessor
	return hasInherited && end >= h.acknowledgedEnd
}
