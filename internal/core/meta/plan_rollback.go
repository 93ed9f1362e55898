package meta

import (
	"math"
	"slices"

	"github.com/kalda/kalda/internal/format/kerr"
)

// rollbackEpochMargin is how far a leader epoch is raised above a log's. A replica that is still down may
// hold later epochs of the lost history, and one epoch with two leaders defeats truncation (KIP-101).
const rollbackEpochMargin = 1000

// EpochAfterRollback returns the leader epoch for a partition whose log has reached logEpoch in a history
// that the metadata has lost. ok is false if the epoch would be too close to its limit.
func EpochAfterRollback(logEpoch int32) (epoch int32, ok bool) {
	return logEpoch + rollbackEpochMargin, logEpoch < math.MaxInt32-2*rollbackEpochMargin
}

// RaiseLeaderEpoch plans that a partition's leader epoch moves past the one in a replica's log, after the
// metadata was restored from an older copy. The leader and the ISR stay. It plans nothing if the metadata
// knows that epoch, so it can be repeated.
func (p *Planner) RaiseLeaderEpoch(replica NodeID, topic UUID, index, logEpoch int32) ([][]byte, kerr.Code) {
	old := p.Image.TopicByID(topic).Partition(index)
	epoch, ok := EpochAfterRollback(logEpoch)
	switch {
	case old == nil || !slices.Contains(old.Replicas, replica) || old.LeaderEpoch >= logEpoch:
		return nil, kerr.None
	case !ok || p.Rules.ZooKeeper:
		return nil, kerr.InvalidRequest
	}
	next := *old
	next.LeaderEpoch, next.PartitionEpoch = epoch, old.PartitionEpoch+1
	o := p.newOutput()
	o.add(next.record(topic, index)) // A PartitionChange record can only add one to the epoch.
	return o.recs, kerr.None
}
