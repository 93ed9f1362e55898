package startup

import (
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
)

// Removals collects, from the committed metadata that a starting broker replays, the replicas that were taken
// from it while it was down.
//
// Only a record counts as proof. A replica that is merely absent from a snapshot may be missing because the
// metadata is old, or another cluster's. A record that the broker's last run has seen does not count either.
// That run has deleted the folder, so one that exists now may have been restored on purpose.
type Removals struct {
	self     meta.NodeID
	lastSeen int64
	image    *meta.Image // the last one observed

	deleted, movedAway map[replicaKey]int64 // with the offset of that change
	// covered holds the replicas whose committed records are all in the leader's log: no unclean election has
	// followed the time when they were last in the ISR, or were created.
	covered map[replicaKey]bool
}

type replicaKey struct {
	ident.TopicPartition
	topicID meta.UUID
}

func keyOf(t *meta.Topic, partition int) replicaKey {
	return replicaKey{ident.TopicPartition{Topic: t.Name, Partition: int32(partition)}, t.ID}
}

// NewRemovals returns the Removals of a broker whose last run has seen the metadata up to an offset. That is
// 0 if it is unknown, and then no record counts.
func NewRemovals(self meta.NodeID, lastSeen int64) *Removals {
	return &Removals{
		self: self, lastSeen: lastSeen, image: meta.Empty(),
		deleted: map[replicaKey]int64{}, movedAway: map[replicaKey]int64{}, covered: map[replicaKey]bool{},
	}
}

// Observe takes the next committed image, and the changes that lead to it.
func (r *Removals) Observe(image *meta.Image, d *meta.Delta) {
	before := r.image
	r.image = image
	if d.Snapshot { // It may hide any change.
		clear(r.covered)
		for t := range image.Topics() {
			for n, p := range t.Partitions {
				if slices.Contains(p.ISR, r.self) {
					r.covered[keyOf(t, n)] = true
				}
			}
		}
		return
	}
	for _, t := range d.Deleted {
		for n := range t.Partitions {
			delete(r.covered, keyOf(t, n))
			r.record(r.deleted, keyOf(t, n))
		}
	}
	for id := range d.Topics {
		t, old := image.TopicByID(id), before.TopicByID(id)
		for n, p := range t.Partitions {
			if was := old.Partition(int32(n)); p != was {
				r.observePartition(keyOf(t, n), was, p)
			}
		}
	}
}

func (r *Removals) record(changes map[replicaKey]int64, key replicaKey) {
	if r.lastSeen > 0 && r.image.Offset > r.lastSeen {
		changes[key] = r.image.Offset
	}
}

// observePartition takes a partition's change. old is nil if it was created.
func (r *Removals) observePartition(key replicaKey, old, next *meta.Partition) {
	wasAssigned := old != nil && slices.Contains(old.Replicas, r.self)
	isAssigned := slices.Contains(next.Replicas, r.self)
	if wasAssigned && !isAssigned {
		r.record(r.movedAway, key)
	}
	// A replica that was added while the broker was down may find the folder of an earlier one.
	startedEmpty := isAssigned && !wasAssigned && r.image.Offset <= r.lastSeen
	switch {
	case slices.Contains(next.ISR, r.self), startedEmpty:
		r.covered[key] = true
	case old != nil && mayLoseRecords(old, next):
		delete(r.covered, key)
	}
}

// mayLoseRecords reports whether a change elects a replica that is not known to be complete. The replica that
// completes a reassignment can join the ISR and take over from a serving leader in one change.
func mayLoseRecords(old, next *meta.Partition) bool {
	wasEligible := slices.Contains(old.ISR, next.Leader) || slices.Contains(old.ELR, next.Leader)
	tookOver := old.Leader != meta.NoNode && slices.Contains(old.Adding, next.Leader) &&
		!slices.Contains(next.Replicas, old.Leader)
	return next.Recovering || next.Leader != meta.NoNode && !wasEligible && !tookOver
}

// Fate is what has become of the replica that a folder belongs to.
type Fate string

// The fates.
const (
	NotRemoved   Fate = "" // or not provably so
	TopicDeleted Fate = "its topic was deleted"
	MovedAway    Fate = "its replica was moved to other brokers, which are in sync"
	Reassigned   Fate = "its replica was removed, and then added again"
)

// Empty reports whether FateOf returns NotRemoved for every folder.
func (r *Removals) Empty() bool { return len(r.deleted)+len(r.movedAway) == 0 }

// FateOf returns the fate of a folder as of an image that has been observed.
func (r *Removals) FateOf(tp ident.TopicPartition, topicID meta.UUID, image *meta.Image) Fate {
	key := replicaKey{tp, topicID}
	isIn := func(changes map[replicaKey]int64) bool {
		offset, found := changes[key]
		return found && offset <= image.Offset
	}
	switch p := image.TopicByID(topicID).Partition(tp.Partition); {
	case p == nil && isIn(r.deleted):
		return TopicDeleted
	case p == nil || !isIn(r.movedAway):
		return NotRemoved
	case slices.Contains(p.Replicas, r.self):
		return Reassigned
	case r.covered[key] && IsDispensable(p, r.self) && len(p.ISR) == len(p.Replicas):
		return MovedAway
	}
	return NotRemoved
}

// IsDispensable reports whether another replica leads, and self cannot be elected before it has copied that
// log. An eligible replica that is down does not suffice, because it may have lost power.
func IsDispensable(p *meta.Partition, self meta.NodeID) bool {
	isCandidate := slices.Contains(slices.Concat(p.ISR, p.ELR, p.LastKnownELR), self)
	return !isCandidate && !p.Recovering && p.Leader != meta.NoNode
}

// MustStartEmpty reports whether a replica that a reassignment adds must not continue the folder of an
// earlier replica. No cleaner has waited for that folder, so the leader may have removed the tombstones and
// transaction markers that it lacks.
func MustStartEmpty(p *meta.Partition, self meta.NodeID, compacted bool) bool {
	return compacted && slices.Contains(p.Adding, self) && IsDispensable(p, self)
}
