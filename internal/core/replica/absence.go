package replica

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
)

// Absence is one replica's note that another is down, and holds nothing beyond a position. A Recovery whose
// log reaches that position need not wait for it.
//
// The metadata alone cannot tell that. A replica outside the ISR may have left it a moment before the leader
// lost power, and then has the only copy of the leader's last committed records.
//
// A note is checked against the metadata and the log whenever it is used. So it need not be saved or removed
// in time, and an old copy of it does no harm.
type Absence struct {
	Replica     meta.NodeID
	Bound       Position // where the observer's log stood
	LeaderEpoch int32    // at that time
	// MetadataOffset is an offset of the metadata log up to which the broker has stayed fenced. It is -1 in
	// ZooKeeper mode, which has ISRChanges instead.
	MetadataOffset int64
	ISRChanges     int32 // how often leaders had changed the ISR when the absence was noted
}

// Membership is what a broker knows about the comings and goings of the others.
type Membership struct {
	Brokers Brokers
	Offset  int64 // of the metadata from which Brokers is taken
	// ChangedAt returns an offset after which a broker has not registered, or been fenced or unfenced. It is at
	// least as recent as Brokers. It is nil in ZooKeeper mode.
	ChangedAt func(meta.NodeID) int64
}

// isrChanges counts the changes that leaders have made to an ISR in ZooKeeper mode, where the controller's
// own changes raise both epochs. Only a leader admits a replica.
func isrChanges(state *meta.Partition) int32 { return state.PartitionEpoch - state.LeaderEpoch }

// IsAbsent reports whether a replica is outside the ISR, and its broker is fenced or not registered.
func (m Membership) IsAbsent(id meta.NodeID, state *meta.Partition) bool {
	b := m.Brokers.Broker(id)
	return (b == nil || b.Fenced) && !slices.Contains(state.ISR, id)
}

// NewAbsence returns a note about an absent replica, as yet without its Bound.
func (m Membership) NewAbsence(id meta.NodeID, state *meta.Partition) Absence {
	if m.ChangedAt == nil {
		return Absence{
			Replica: id, LeaderEpoch: state.LeaderEpoch, MetadataOffset: -1, ISRChanges: isrChanges(state),
		}
	}
	return Absence{Replica: id, LeaderEpoch: state.LeaderEpoch, MetadataOffset: m.Offset}
}

// Confirms reports whether the replica has been absent ever since the note was made.
func (m Membership) Confirms(a Absence, state *meta.Partition) bool {
	sameHistory := state.LeaderEpoch >= a.LeaderEpoch && !state.RebuiltSince(a.LeaderEpoch)
	switch {
	case !sameHistory || !m.IsAbsent(a.Replica, state):
		return false
	case m.ChangedAt == nil:
		return a.MetadataOffset < 0 && a.ISRChanges == isrChanges(state)
	}
	return m.ChangedAt(a.Replica) <= a.MetadataOffset
}

// FollowerAbsenceDelay returns for how long a replica must have been absent before a follower's log bounds
// it. The absent replica may have been ahead, and a follower can stay in the ISR for 1.5 times maxLag without
// catching up.
func FollowerAbsenceDelay(maxLag time.Duration) time.Duration { return 2 * maxLag }

// maxFetchPause is several times the pause between the fetches of an idle follower.
const maxFetchPause = 2 * time.Second

// IsFetching reports whether a follower has fetched lately. A fenced broker does, if it has only lost contact
// with the controller.
func (l *Leader) IsFetching(now time.Time, id meta.NodeID) bool {
	f := l.follower(id)
	return f != nil && now.Sub(f.fetchedAt) < maxFetchPause
}

// SetAbsences replaces the notes that the recovery relies on. Membership.Confirms must hold for each.
func (r *Recovery) SetAbsences(absences []Absence) { r.absences = absences }

// holdsNothingMore reports whether a silent replica would not be among the Sources even if it were heard.
func (r *Recovery) holdsNothingMore(id meta.NodeID, local Position) bool {
	return slices.ContainsFunc(r.absences, func(a Absence) bool {
		return a.Replica == id && !a.Bound.mayExtend(local)
	})
}
