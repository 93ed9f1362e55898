package replica

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
)

// rejectedBackoff is the pause after the controller rejected a member. The leader's metadata is behind then.
const rejectedBackoff = 100 * time.Millisecond

// maxJoinBackoff is the longest pause between two proposals of the same follower.
const maxJoinBackoff = 10 * time.Second

// joinBackoff spaces the proposals of a follower that the controller does not admit. Each rejection costs a
// metadata write, and in ZooKeeper mode a leader epoch. That epoch can arrive before the answer does, so the
// pause starts with the proposal.
type joinBackoff struct {
	brokerEpoch int64 // A new incarnation starts without a pause.
	next        time.Duration
	until       time.Time
}

func (b *joinBackoff) onProposal(now time.Time, brokerEpoch int64) {
	if b.brokerEpoch != brokerEpoch {
		*b = joinBackoff{brokerEpoch: brokerEpoch}
	}
	b.until, b.next = now.Add(b.next), min(max(2*b.next, rejectedBackoff), maxJoinBackoff)
}

func (b *joinBackoff) active(now time.Time, brokerEpoch int64) bool {
	return b.brokerEpoch == brokerEpoch && now.Before(b.until)
}

// KeepBackoffs takes over the pauses between ISR proposals from this broker's previous leader epoch.
func (l *Leader) KeepBackoffs(previous *Leader) {
	for i := range l.followers {
		f := &l.followers[i]
		if old := previous.follower(f.Replica); old != nil {
			f.join, f.behind = old.join, old.behind
		}
	}
}

// ISRChange is one partition of an AlterPartition request. It always reports the leader as recovered.
type ISRChange struct {
	LeaderEpoch    int32
	PartitionEpoch int32 // of the state that it changes
	ISR            []meta.NodeID
	BrokerEpochs   []int64 // by position in ISR
	// Successors are members of the present ISR. The controller may elect one instead of changing the ISR.
	Successors []meta.NodeID
}

func (c *ISRChange) has(id meta.NodeID) bool { return c != nil && slices.Contains(c.ISR, id) }

// ISRResult is the controller's answer to an ISRChange.
type ISRResult struct {
	Code           kerr.Code
	LeaderEpoch    int32
	PartitionEpoch int32
	ISR            []meta.NodeID
}

// PlanISR returns the change to send to the controller, or nil if the ISR is right or a change is pending.
// The change stays pending until OnISRResult or Update settles it.
func (l *Leader) PlanISR(v *View) *ISRChange {
	if l.pending != nil || v.Now.Before(l.retryAt) {
		return nil
	}
	changed := l.state.Recovering
	for i := range l.followers {
		f := &l.followers[i]
		changed = changed || l.InISR(f.Replica) != l.belongsInISR(v, f)
	}
	if !changed {
		return nil
	}
	c := &ISRChange{LeaderEpoch: l.state.LeaderEpoch, PartitionEpoch: l.state.PartitionEpoch}
	add := func(id meta.NodeID, epoch int64) {
		if b := v.Brokers.Broker(id); b != nil && epoch == NoBrokerEpoch {
			epoch = b.Epoch
		}
		c.ISR, c.BrokerEpochs = append(c.ISR, id), append(c.BrokerEpochs, epoch)
	}
	for _, id := range l.state.ISR {
		if f := l.follower(id); f == nil || l.belongsInISR(v, f) {
			add(id, NoBrokerEpoch)
		}
	}
	for i := range l.followers {
		if f := &l.followers[i]; !l.InISR(f.Replica) && l.belongsInISR(v, f) {
			add(f.Replica, f.BrokerEpoch)
			f.join.onProposal(v.Now, f.BrokerEpoch)
			f.behind = f.behind || !f.caughtUp(v)
		}
	}
	if len(c.ISR) == 1 {
		successors, wait := l.planSuccessors(v)
		if wait {
			return nil
		}
		c.Successors = successors
	}
	l.pending = c
	return c
}

func (l *Leader) belongsInISR(v *View, f *follower) bool {
	if l.InISR(f.Replica) {
		return f.caughtUp(v) && !f.lostRecords(v)
	}
	// Below min.insync.replicas only a join moves the high watermark. A follower without space needs that,
	// because retention stops there. Others first catch up: if elected, they would drop the rest of the log.
	qualifies := l.mayJoin(v, f) && (f.caughtUp(v) || l.joinsCommit(v))
	return qualifies && f.positionIsCurrent(v) && !f.join.active(v.Now, f.BrokerEpoch)
}

// joinsCommit reports whether the ISR is below min.insync.replicas, and reaches it with the followers that
// may join. Otherwise one that is behind would be electable for as long as the others stay away.
func (l *Leader) joinsCommit(v *View) bool {
	size := len(l.state.ISR)
	for i := range l.followers {
		if f := &l.followers[i]; !l.InISR(f.Replica) && l.mayJoin(v, f) {
			size++
		}
	}
	return UnderMinISR(l.state, v.MinISR) && size >= min(v.MinISR, len(l.state.Replicas))
}

// mayJoin reports whether a follower outside the ISR has all committed records, and has copied all it can.
func (l *Leader) mayJoin(v *View, f *follower) bool {
	// A replica on a new disk joins after the controller has recorded its directory. That assignment takes the
	// log for empty: if it came later, it could remove the last complete replica from the ELR.
	if !l.state.DirOnline(v.Brokers.Broker(f.Replica)) {
		return false
	}
	// A follower without space leaves again at its next fetch. A silent one would stay electable.
	fetching := v.Now.Sub(f.fetchedAt) <= v.MaxLag
	useful := f.caughtUp(v) || f.NoSpace && fetching && f.LogEnd > v.HighWatermark
	// A new leader's high watermark may be behind what its predecessor committed. The start of the epoch is not.
	return !l.state.Recovering && f.LogEnd >= max(v.HighWatermark, l.epochStart) && useful && f.eligible(v)
}

// HasMemberBehind reports whether a member of the ISR has not caught up since it ran out of space. If it were
// elected now, the records that were acknowledged with acks=1 meanwhile would be truncated.
func (l *Leader) HasMemberBehind() bool {
	return slices.ContainsFunc(l.followers, func(f follower) bool {
		return f.behind && l.inMaximalISR(f.Replica)
	})
}

// positionIsCurrent reports whether an eligible follower's position is known to be that of the broker's
// current incarnation. Without broker epochs to compare, as in ZooKeeper mode, only the fetch that is being
// served counts: since an earlier one, the broker may have restarted with a shorter log.
func (f *follower) positionIsCurrent(v *View) bool {
	sameEpoch := f.BrokerEpoch != NoBrokerEpoch && f.BrokerEpoch == v.Brokers.Broker(f.Replica).Epoch
	return sameEpoch || !f.fetchedAt.Before(v.Now)
}

// OnISRResult takes the controller's answer to c and reports whether c must be sent again.
func (l *Leader) OnISRResult(now time.Time, c *ISRChange, r ISRResult) (retry bool) {
	if l.pending != c {
		return false
	}
	switch r.Code {
	case kerr.None:
		// An answer that skips an epoch includes changes that only the metadata log describes.
		if r.LeaderEpoch == l.state.LeaderEpoch && r.PartitionEpoch <= c.PartitionEpoch+1 {
			next := *l.state
			next.ISR, next.PartitionEpoch, next.Recovering = r.ISR, r.PartitionEpoch, false
			// The answer lacks the ELR, which a new replica may have entered by leaving the ISR. Until the metadata
			// tells, it counts as an original replica, so that EffectiveMinISR includes it.
			next.Adding = slices.DeleteFunc(slices.Clone(next.Adding), func(id meta.NodeID) bool {
				return l.InISR(id) && !slices.Contains(r.ISR, id)
			})
			l.pending = nil
			l.Update(now, &next)
		}
	case kerr.IneligibleReplica, kerr.OperationNotAttempted:
		l.handOver.declined = l.handOver.declined || l.IsHandingOver()
		l.pending, l.retryAt = nil, now.Add(rejectedBackoff)
	case kerr.FencedLeaderEpoch, kerr.InvalidUpdateVersion, kerr.NewLeaderElected, kerr.UnknownTopicID,
		kerr.UnknownTopicOrPartition:
		// The controller has a newer state, perhaps from an earlier attempt of c. Metadata will bring it.
	default:
		return true
	}
	return false
}
