package meta

import (
	"slices"

	"github.com/kalda/kalda/internal/format/kerr"
)

// Reassignment requests new replicas for a partition, or the cancellation of such a request.
type Reassignment struct {
	Topic                 string
	Partition             int32
	Replicas              []NodeID
	Cancel                bool // If it is set, Replicas is ignored.
	KeepReplicationFactor bool // Refuse a change of the number of replicas.
	// In ZooKeeper mode, accept new replicas on brokers that are down, and wait for them.
	AllowDown bool
}

// Reassign plans one reassignment (KIP-455). It ends when all the new replicas are in sync, which may be at
// once. Until then the partition also keeps its old replicas.
func (p *Planner) Reassign(in *Reassignment) (recs [][]byte, f Failure) {
	t := p.Image.Topic(in.Topic)
	if t == nil {
		return nil, failf(kerr.UnknownTopicOrPartition, "Unable to find a topic named %s.", in.Topic)
	}
	part := t.Partition(in.Partition)
	if part == nil || part.PartitionEpoch == UnreadableState {
		return nil, failf(kerr.UnknownTopicOrPartition, "Unable to find partition %s:%d.", in.Topic, in.Partition)
	}
	c := p.newChange(t, in.Partition)
	if in.Cancel {
		f = c.cancelReassignment(in)
	} else {
		f = c.reassign(in)
	}
	if !f.OK() {
		return nil, f
	}
	o := p.newOutput()
	c.addTo(o)
	return o.recs, Failure{}
}

// Reassigning reports whether a reassignment of the partition is in progress.
func (p *Partition) Reassigning() bool { return len(p.Adding) > 0 || len(p.Removing) > 0 }

// RemovesAllOriginals reports whether a reassignment is in progress that keeps none of the earlier replicas.
func (p *Partition) RemovesAllOriginals() bool {
	return len(p.Adding) > 0 && len(without(without(p.Replicas, p.Adding...), p.Removing...)) == 0
}

// partialCopies returns the replicas that are being added, and are neither in sync nor eligible to lead.
func (p *Partition) partialCopies() []NodeID { return without(without(p.Adding, p.ISR...), p.ELR...) }

// EffectiveMinISR caps min.insync.replicas at the number of replicas (KIP-966). Partial copies do not count,
// or a move would stop the writes to a partition with fewer replicas than the minimum. Members of the ELR
// always count, so the cap never lets a leader commit records without them.
func (p *Partition) EffectiveMinISR(configured int) int {
	replicas := len(p.Replicas)
	if len(p.Adding) > 0 && configured > replicas-len(p.Adding) {
		replicas -= len(p.partialCopies())
	}
	return min(configured, replicas)
}

func (c *changeBuilder) reassign(in *Reassignment) Failure {
	var known []NodeID
	if c.p.Rules.ZooKeeper {
		known = c.old.Replicas // A broker that is down has no registration.
		if in.AllowDown {
			known = slices.DeleteFunc(slices.Clone(in.Replicas), func(id NodeID) bool { return id < 0 })
		}
	}
	if f := c.p.checkAssignment(in.Replicas, known...); !f.OK() {
		return f
	}
	size := len(c.old.Replicas) - len(c.old.Removing)
	if in.KeepReplicationFactor && len(in.Replicas) != size {
		return failf(kerr.InvalidReplicationFactor, "The replication factor is changed from %d to %d",
			size, len(in.Replicas))
	}
	rules, _ := c.p.topicLimits()
	if f := rules.checkReassignment(c.old, len(in.Replicas)); !f.OK() {
		return f
	}
	// A reassignment in progress is replaced. All its replicas, old and new, count as the current ones.
	c.removing = without(c.old.Replicas, in.Replicas...)
	c.adding = without(in.Replicas, c.old.Replicas...)
	if len(c.adding) == 0 { // A repeated request must not turn the new replicas into original ones.
		c.adding = without(c.old.Adding, c.removing...)
	}
	// Where unclean elections are allowed, a partial copy must not pass for an original replica.
	if c.p.Rules.ZooKeeper || c.election == electUnclean {
		// The target is compared with the original replicas, so that a cancellation returns to those. An
		// abandoned new replica leaves at once, unless it is in sync: it may then be the only complete one.
		c.adding = without(in.Replicas, without(c.old.Replicas, c.old.Adding...)...)
		// Any replica may be the only complete one if the state znode was lost or the leader is still copying.
		if len(c.old.ISR)+len(c.old.ELR) > 0 && !c.leaderMayCopyFromNewReplicas() {
			c.removing = without(c.removing, c.old.partialCopies()...)
		}
	}
	slices.Sort(c.removing)
	slices.Sort(c.adding)
	c.replicas = slices.Concat(in.Replicas, c.removing)
	return Failure{}
}

// leaderMayCopyFromNewReplicas reports whether the leader has yet to catch up, and may need a replica that
// is being added. In ZooKeeper mode it asks only those that are running.
func (c *changeBuilder) leaderMayCopyFromNewReplicas() bool {
	if !c.old.Recovering {
		return false
	}
	if c.p.Rules.ZooKeeper {
		return slices.ContainsFunc(without(c.old.Adding, c.old.ISR...), c.acceptable)
	}
	return len(c.old.ISR) == 1 && c.p.Image.Broker(c.old.ISR[0]).catchesUpBeforeLeading()
}

func (c *changeBuilder) cancelReassignment(in *Reassignment) Failure {
	if !c.old.Reassigning() {
		return failf(kerr.NoReassignmentInProgress, "No partition reassignment is in progress.")
	}
	if len(c.old.Adding) > 0 && c.leaderMayCopyFromNewReplicas() {
		return failf(kerr.InvalidReplicaAssignment, "Unable to revert partition assignment for %s:%d while its leader is recovering, because it may need records that only the new replicas have. "+
			"Try again when the leader has recovered. If it waits for a broker that is gone for good, an unclean leader election ends the wait, and can lose records.", in.Topic, in.Partition)
	}
	c.replicas, c.isr = without(c.old.Replicas, c.old.Adding...), without(c.old.ISR, c.old.Adding...)
	c.adding, c.removing = nil, nil
	// An eligible replica is down and may have lost records, so it is no reason to delete a new one.
	if len(c.isr) > 0 || len(c.old.Adding) == 0 {
		return Failure{}
	}
	if !c.p.allowsUncleanElection(c.topic.Name) || len(c.replicas) == 0 {
		return failf(kerr.InvalidReplicaAssignment, "Unable to revert partition assignment for %s:%d because it would require an unclean leader election.", in.Topic, in.Partition)
	}
	c.isr, c.recovering = c.replicas[:1], true
	return Failure{}
}
