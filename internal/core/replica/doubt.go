package replica

import (
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
)

// Doubt says how likely it is that a replica lacks records which it once had. A replica in doubt that is
// elected catches up before it leads: see Recovery.
type Doubt uint8

// The levels of doubt, in ascending order.
const (
	NoDoubt Doubt = iota
	// DoubtRestarted follows a clean stop in ZooKeeper mode, where nothing shows that a log directory was
	// replaced by an older copy.
	DoubtRestarted
	// DoubtCrashed follows the death of the process on a machine that kept running, which loses no write.
	DoubtCrashed
	// DoubtSynced follows a power loss of a node that synced every record. That loses nothing that was
	// committed, unless the disk ignores syncs.
	DoubtSynced
	// DoubtTorn is DoubtSynced with a sign that is harmless unless a second fault has caused it, such as a torn
	// last batch. The replica then does not choose between records on which the others disagree.
	DoubtTorn
	// DoubtLost follows any other power loss or a disk failure, and marks a log that is missing or too short.
	DoubtLost
)

// storedDoubts lists the levels by their numbers on disk.
var storedDoubts = []Doubt{NoDoubt, DoubtRestarted, DoubtCrashed, DoubtLost, DoubtTorn}

// Stored returns the level's number on disk. DoubtSynced is stored as DoubtTorn, because recovery removes the
// signs of a loss that would contradict it. So it holds only for the first run after the power loss.
func (d Doubt) Stored() uint8 {
	if d == DoubtSynced {
		d = DoubtTorn
	}
	return uint8(slices.Index(storedDoubts, d))
}

// StoredDoubt returns the level for a number on disk. An unknown number is DoubtLost.
func StoredDoubt(number uint8) Doubt {
	if int(number) >= len(storedDoubts) {
		return DoubtLost
	}
	return storedDoubts[number]
}

// FetchOutcome describes a follower after a fetch that did not diverge.
type FetchOutcome struct {
	InISR               bool
	LogEnd              batch.Offset
	LeaderHighWatermark batch.Offset
	LeaderEnd           batch.Offset // of the leader's log at some time in this run; -1 if unknown
	Empty               bool         // The leader sent no records.
	CurrentEpoch        bool         // The last batch that it sent is of its own epoch.
}

// AfterFetch returns the doubt that remains after a fetch.
//
// The end of the leader's log is a sure measure, but a fetch does not tell it. Its high watermark may be
// behind what was committed before it began to lead, and an empty answer may only mean that other partitions
// filled the response. Those signs will do unless the replica has lost records and is in the ISR.
func (d Doubt) AfterFetch(f FetchOutcome) Doubt {
	sure := f.LeaderEnd >= 0 && f.LogEnd >= f.LeaderEnd
	likely := f.LogEnd >= f.LeaderHighWatermark && (f.CurrentEpoch || f.Empty)
	if sure || likely && (d < DoubtSynced || !f.InISR) {
		return NoDoubt
	}
	return d
}

// WhenRecovering returns the doubt of a replica that is elected for a recovering partition. latest is the
// last epoch in which it led or appended. If the quorum was rebuilt since, the ISR that made it a candidate
// may be out of date, and any other replica may hold acknowledged records that it lacks.
func (d Doubt) WhenRecovering(state *meta.Partition, latest batch.Epoch) Doubt {
	if state.RebuiltSince(int32(latest)) {
		return DoubtLost
	}
	return d
}

// AfterISRChange returns the doubt that remains when a follower's state changes from old to next. A leader
// admits only a follower that has caught up. mayBeStale says that it may have judged by a fetch from before
// the loss: in ZooKeeper mode, one of the broker's last run (KIP-903).
func (d Doubt) AfterISRChange(self meta.NodeID, old, next *meta.Partition, mayBeStale bool) Doubt {
	admitted := !isCandidate(old, self) && slices.Contains(next.ISR, self) && !next.Recovering
	if admitted && (d < DoubtSynced || !mayBeStale) {
		return NoDoubt
	}
	return d
}

// isCandidate reports whether the controller may elect a replica although unclean elections are off. Such a
// replica had all committed records when it last ran.
func isCandidate(state *meta.Partition, id meta.NodeID) bool {
	return slices.Contains(state.ISR, id) || slices.Contains(state.ELR, id) ||
		slices.Contains(state.LastKnownELR, id)
}
