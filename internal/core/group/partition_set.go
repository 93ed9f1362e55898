package group

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kalda/kalda/internal/format/record"
)

// Partition identifies a partition by topic id and partition number.
type Partition struct {
	topic  UUID
	number int32
}

func comparePartitions(a, b Partition) int {
	return cmp.Or(bytes.Compare(a.topic[:], b.topic[:]), cmp.Compare(a.number, b.number))
}

// partitionSet is a sorted list of partitions without duplicates. A set that a group has stored is never
// changed in place.
type partitionSet []Partition

func (ps partitionSet) has(p Partition) bool {
	_, ok := slices.BinarySearchFunc(ps, p, comparePartitions)
	return ok
}

// assignedPartition is a partition of a member, with the epoch in which it was assigned (KIP-1251).
type assignedPartition struct {
	Partition
	epoch int32
}

// assignedSet is like partitionSet, but also holds the epoch in which each partition was assigned.
type assignedSet []assignedPartition

func (set assignedSet) find(p Partition) (assignedPartition, bool) {
	i, ok := slices.BinarySearchFunc(set, p, func(x assignedPartition, p Partition) int {
		return comparePartitions(x.Partition, p)
	})
	if !ok {
		return assignedPartition{}, false
	}
	return set[i], true
}

// split divides set into the partitions for which keep returns true, and the rest.
func (set assignedSet) split(keep func(Partition) bool) (kept, rest assignedSet) {
	for _, x := range set {
		if keep(x.Partition) {
			kept = append(kept, x)
		} else {
			rest = append(rest, x)
		}
	}
	return kept, rest
}

func (set assignedSet) partitions() partitionSet {
	ps := make(partitionSet, len(set))
	for i := range set {
		ps[i] = set[i].Partition
	}
	return ps
}

// hasSamePartitions reports whether both sets have the same partitions, in whatever epochs.
func (set assignedSet) hasSamePartitions(other assignedSet) bool {
	return slices.EqualFunc(set, other, func(a, b assignedPartition) bool { return a.Partition == b.Partition })
}

// merge returns the sorted union of both sets.
func (set assignedSet) merge(other assignedSet) assignedSet {
	out := append(slices.Clone(set), other...)
	slices.SortFunc(out, func(a, b assignedPartition) int { return comparePartitions(a.Partition, b.Partition) })
	return slices.CompactFunc(out, func(a, b assignedPartition) bool { return a.Partition == b.Partition })
}

// countTopics returns the number of distinct topics in a partitionSet or an assignedSet.
func countTopics[P interface{ Topic() UUID }](sorted []P) (n int) {
	for i, p := range sorted {
		if i == 0 || p.Topic() != sorted[i-1].Topic() {
			n++
		}
	}
	return n
}

// toRecord groups the partitions by topic, as records store them.
func (set assignedSet) toRecord() (out []record.TopicPartitions) {
	out = slices.Grow(out, countTopics(set))
	for _, x := range set {
		if n := len(out); n == 0 || out[n-1].TopicID != record.UUID(x.topic) {
			out = append(out, record.TopicPartitions{TopicID: record.UUID(x.topic)})
		}
		t := &out[len(out)-1]
		t.Partitions, t.Epochs = append(t.Partitions, x.number), append(t.Epochs, x.epoch)
	}
	return out
}

func (ps partitionSet) toRecord() (out []record.TopicPartitions) {
	out = slices.Grow(out, countTopics(ps))
	for _, p := range ps {
		if n := len(out); n == 0 || out[n-1].TopicID != record.UUID(p.topic) {
			out = append(out, record.TopicPartitions{TopicID: record.UUID(p.topic)})
		}
		t := &out[len(out)-1]
		t.Partitions = append(t.Partitions, p.number)
	}
	return out
}

// assignedSetFromRecord reads the partitions of a record. Records of older brokers do not say in which epoch
// each partition was assigned, and their partitions get the given epoch.
func assignedSetFromRecord(ts []record.TopicPartitions, epoch int32) (set assignedSet) {
	for _, t := range ts {
		for i, n := range t.Partitions {
			x := assignedPartition{Partition{UUID(t.TopicID), n}, epoch}
			if i < len(t.Epochs) {
				x.epoch = t.Epochs[i]
			}
			set = append(set, x)
		}
	}
	return set.merge(nil) // sorts the set and removes duplicates
}

func partitionSetFromRecord(ts []record.TopicPartitions) partitionSet {
	return assignedSetFromRecord(ts, 0).partitions()
}
