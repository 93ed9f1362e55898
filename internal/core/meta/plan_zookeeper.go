package meta

import (
	"slices"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// This file has the plans that replace registration and heartbeats under Rules.ZooKeeper. The image then
// holds exactly the brokers that have a znode, and a partition's epoch is the version of its state znode.

// Partition epochs that stand for a state znode without a usable version.
const (
	// NoState marks a partition that never had a leader. Its first change makes both epochs 0.
	NoState int32 = -1
	// UnreadableState marks a partition whose ISR is unknown. No plan changes it.
	UnreadableState int32 = -2
)

// Restarted reports whether a replica's broker has registered again since the partition last changed. Such a
// broker may have lost the end of its log.
type Restarted func(index int32, replica NodeID) bool

// Reconcile plans the changes that make a topic's leaders and ISRs agree with the registered brokers.
// restarted may be nil.
func (p *Planner) Reconcile(t *Topic, restarted Restarted) [][]byte {
	o := p.newOutput()
	for n, part := range t.Partitions {
		var restartedReplicas []NodeID
		consistent := slices.Contains(part.ISR, part.Leader) && !part.Reassigning()
		for _, id := range part.Replicas {
			if restarted != nil && restarted(int32(n), id) {
				restartedReplicas = append(restartedReplicas, id)
			}
		}
		for _, id := range part.ISR {
			consistent = consistent && p.isActive(id) && slices.Contains(part.Replicas, id)
		}
		if !consistent || len(restartedReplicas) > 0 {
			c := p.newChange(t, int32(n))
			c.reconcile(restartedReplicas)
			c.addTo(o)
		}
	}
	return o.recs
}

func (c *changeBuilder) reconcile(restarted []NodeID) {
	for _, id := range restarted {
		c.dirs[id] = DirMigrating // A failed directory may have been repaired.
	}
	c.isr = slices.DeleteFunc(slices.Clone(c.isr), func(id NodeID) bool {
		return !c.acceptable(id) || !slices.Contains(c.replicas, id)
	})
	switch intact := without(c.isr, restarted...); {
	case c.old.PartitionEpoch == NoState:
	case len(intact) > 0:
		c.isr = intact
	case len(c.isr) > 0:
		c.newLeaderEpoch = true // Followers must compare their logs with the leader's again.
	case c.leaderIsShuttingDown():
		c.isr = []NodeID{c.old.Leader}
	}
}

// leaderIsShuttingDown reports whether the leader is in a controlled shutdown and can still serve. In
// ZooKeeper mode it keeps the partitions that no other replica can take.
func (c *changeBuilder) leaderIsShuttingDown() bool {
	b := c.p.Image.Broker(c.old.Leader)
	return c.p.Rules.ZooKeeper && b != nil && b.InControlledShutdown
}

// ResumeReassignments plans a new leader epoch for each partition that is being reassigned. Apache's
// controller writes the assignment before the epoch, and may have died in between.
func (p *Planner) ResumeReassignments() [][]byte {
	return p.planElections(-1, func(t *Topic, index int32) *changeBuilder {
		if !t.Partitions[index].Reassigning() {
			return nil
		}
		c := p.newChange(t, index)
		c.newLeaderEpoch = true
		return c
	})
}

// ControlledShutdown plans that a broker leaves its ISRs and gives up each leadership that another replica
// can take.
func (p *Planner) ControlledShutdown(id NodeID, epoch int64) ([][]byte, Failure) {
	b := p.Image.Broker(id)
	switch {
	case b == nil:
		return nil, failf(kerr.BrokerNotAvailable, "Broker %d is not registered.", id)
	case epoch != -1 && epoch < b.Epoch:
		return nil, p.CheckEpoch(id, epoch)
	}
	o := p.newOutput()
	o.add(&record.BrokerRegistrationChange{BrokerID: id, BrokerEpoch: b.Epoch, InControlledShutdown: 1})
	p = p.afterApplying(o.recs)
	for t := range p.Image.Topics() {
		o.recs = append(o.recs, p.Reconcile(t, nil)...)
	}
	return o.recs, Failure{}
}

// alterPartitionInZooKeeper differs from KRaft because the leader learns its partition epoch in only two
// ways: from this reply, which must keep the leader epoch, or from LeaderAndIsr, which must raise it.
func (p *Planner) alterPartitionInZooKeeper(broker NodeID, t *Topic, in *ISRChange) ([][]byte, ISRResult) {
	o, c := p.newOutput(), p.newChange(t, in.Partition)
	same := len(in.ISR) == len(c.isr) && len(without(c.isr, in.ISR...)) == 0 && in.Recovering == c.recovering
	switch code := p.checkISR(broker, c.old, in); {
	case same && (code == kerr.None || code == kerr.InvalidUpdateVersion):
		return nil, ISRResult{Partition: c.old} // The reply to an earlier attempt was lost.
	case code == kerr.InvalidUpdateVersion, code == kerr.IneligibleReplica:
		// The new epoch updates the leader, and makes the rejection final: see bumpPartitionEpoch.
		c.newLeaderEpoch = true
		c.addTo(o)
		return o.recs, ISRResult{Code: code}
	case code != kerr.None:
		return nil, ISRResult{Code: code}
	}
	r := record.NewPartitionChange()
	r.TopicID, r.PartitionID, r.ISR = t.ID, in.Partition, in.ISR
	if !in.Recovering {
		r.RecoveryState = recovered
	}
	after, err := c.old.merge(r)
	if err != nil {
		return nil, ISRResult{Code: kerr.UnknownServerError}
	}
	o.add(r)
	// The new ISR may complete a reassignment or a controlled shutdown, in a change of its own.
	c = p.newChangeFrom(t, in.Partition, after)
	c.reconcile(nil)
	c.addTo(o)
	return o.recs, ISRResult{Partition: after}
}
