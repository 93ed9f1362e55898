package meta

import (
	"slices"

	"github.com/kalda/kalda/internal/format/record"
)

type election int8

const (
	electOnline    election = iota // keep the leader if it may stay, else any in-sync replica
	electPreferred                 // the first replica if it may lead
	electUnclean                   // if nobody may, any live replica: acknowledged records can be lost
)

// change plans what happens to one partition. Set the targets, then build. The order of
// build's steps decides results: the ISR settles before the leader, the leader before what is recorded
// about leaders.
type change struct {
	p     *Planner
	topic *Topic
	index int32
	old   *Partition

	isr, replicas, adding, removing []NodeID // targets
	dirs                            map[NodeID]UUID
	recovering                      bool
	election                        election
	acceptable                      func(NodeID) bool // may lead, as far as its node is concerned
	uncleanShutdown                 NodeID            // lost its page cache: can't be an eligible leader
	wiped                           NodeID            // lost its log: can't be the last known leader either
	newLeaderEpoch                  bool              // raise the leader epoch even if nothing else changes
	byOperator                      bool              // ElectLeaders asked for an unclean election

	elr, lastELR []NodeID
}

func (p *Planner) change(t *Topic, index int32) *change {
	return p.changeFrom(t, index, t.Partitions[index])
}

func (p *Planner) changeFrom(t *Topic, index int32, old *Partition) *change {
	c := &change{
		p: p, topic: t, index: index, old: old,
		isr: old.ISR, replicas: old.Replicas, adding: old.Adding, removing: old.Removing,
		dirs: map[NodeID]UUID{}, recovering: old.Recovering,
		elr: old.ELR, lastELR: old.LastELR, uncleanShutdown: NoNode, wiped: NoNode,
	}
	if p.unclean(t.Name) {
		c.election = electUnclean
	}
	c.acceptable = func(id NodeID) bool {
		dir, moved := c.dirs[id]
		if !moved {
			dir = old.dirOf(id)
		}
		return p.active(id) && p.Image.Broker(id).dirOnline(dir)
	}
	return c
}

// build gives the record, nil if nothing changes.
func (c *change) build() *record.PartitionChange {
	if c.old.PartitionEpoch == UnreadableState {
		return nil
	}
	r := record.NewPartitionChange()
	r.PartitionID, r.TopicID = c.index, c.topic.ID
	c.completeReassignment()
	c.planELR()
	c.planLeader(r)
	if c.p.Rules.NoLeaderRecovery {
		// An unclean election may have put the target in the ISR, and no report of a recovery will follow.
		c.completeReassignment()
	}
	if r.Leader == record.NoLeaderChange && slices.ContainsFunc(c.old.Replicas, func(n NodeID) bool {
		return !slices.Contains(c.replicas, n)
	}) {
		r.Leader = c.old.Leader // a replica was dropped: it must not go on fetching in this epoch
	}
	if !slices.Equal(c.elr, c.old.ELR) {
		r.ELR = list(c.elr)
	}
	c.putISR(r)
	c.putLastKnown(r)
	c.putReplicas(r)
	if c.recovering != c.old.Recovering {
		r.RecoveryState = recovered
		if c.recovering && !c.p.Rules.NoLeaderRecovery {
			r.RecoveryState = recovering
		}
	}
	if r.Leader == record.NoLeaderChange && r.RecoveryState == record.NoRecoveryChange && r.ISR == nil &&
		r.Replicas == nil && r.Removing == nil && r.Adding == nil && r.ELR == nil && r.LastKnownELR == nil &&
		r.Directories == nil && !c.newLeaderEpoch {
		return nil
	}
	if c.p.Rules.ZooKeeper && r.Leader == record.NoLeaderChange {
		r.Leader = c.old.Leader // Brokers ignore a LeaderAndIsr request that does not raise the leader epoch.
	}
	return r
}

// completeReassignment ends a reassignment as soon as its new replicas are in sync. If it removes more than
// it adds, and in ZooKeeper mode, the replicas that stay must be in sync too, so that the partition does not
// end with fewer copies than the operator expects.
func (c *change) completeReassignment() {
	if len(c.adding) == 0 && len(c.removing) == 0 {
		return
	}
	isr, replicas := without(c.isr, c.removing...), without(c.replicas, c.removing...)
	if len(isr) == 0 || len(replicas) == 0 {
		return
	}
	if c.leaderMayCopyFromRemovedReplicas() {
		return
	}
	required := c.adding
	if len(c.adding) < len(c.removing) || c.p.Rules.ZooKeeper {
		required = replicas
	}
	if len(without(required, isr...)) == 0 {
		c.isr, c.replicas, c.adding, c.removing = isr, replicas, nil, nil
	}
}

// leaderMayCopyFromRemovedReplicas reports whether the only member of the ISR has yet to catch up, and may
// need a replica that the reassignment would delete. Its report of the recovery then ends the reassignment.
//
// In ZooKeeper mode only the winner of an unclean election is recovering, and it asks only running replicas.
// In KRaft mode it may also be a leader that has lost records, and that waits for replicas which are down.
func (c *change) leaderMayCopyFromRemovedReplicas() bool {
	if !c.recovering || c.p.Rules.NoLeaderRecovery {
		return false
	}
	if c.p.Rules.ZooKeeper {
		return slices.ContainsFunc(c.removing, c.acceptable)
	}
	return len(c.removing) > 0 && c.p.Image.Broker(c.isr[0]).catchesUp()
}

// planELR: who leaves an ISR that is too small stays eligible, for it has everything that was acknowledged
// (KIP-966).
func (c *change) planELR() {
	if !c.p.elr() || c.hasMinISR() {
		c.elr = nil
		return
	}
	candidates := slices.Clone(c.old.ELR)
	for _, n := range c.old.ISR {
		if !slices.Contains(candidates, n) {
			candidates = append(candidates, n)
		}
	}
	c.elr = slices.DeleteFunc(candidates, func(n NodeID) bool {
		return n == c.uncleanShutdown || slices.Contains(c.isr, n) || !slices.Contains(c.replicas, n)
	})
}

// hasMinISR reports whether the leader may advance the high watermark with the target ISR, which leaves
// every other replica behind. Like the leader, it caps the minimum at this partition's replica count.
func (c *change) hasMinISR() bool { return len(c.isr) >= min(c.p.minISR(c.topic), len(c.replicas)) }

// exclude takes a replica out of the ISR and out of this change's election.
func (c *change) exclude(id NodeID) {
	c.isr = without(c.isr, id)
	acceptable := c.acceptable
	c.acceptable = func(n NodeID) bool { return n != id && acceptable(n) }
}

// put adds the change's record to o, unless nothing changes.
func (c *change) put(o *output) {
	if r := c.build(); r != nil {
		o.put(r)
	}
}

func (c *change) valid(n NodeID) bool {
	return c.acceptable(n) && (slices.Contains(c.isr, n) || len(c.isr) == 0 && slices.Contains(c.elr, n))
}

func (c *change) planLeader(r *record.PartitionChange) {
	leader, unclean := c.elect()
	if leader == c.old.Leader {
		return
	}
	r.Leader = leader
	if leader == NoNode {
		return
	}
	if unclean {
		c.isr = []NodeID{leader}
		c.elr = nil
		c.recovering = true
	} else if !slices.Contains(c.isr, leader) {
		c.isr = []NodeID{leader}
		c.elr = without(c.elr, leader)
		if c.hasMinISR() {
			c.elr = nil
		}
	}
}

func (c *change) elect() (leader NodeID, unclean bool) {
	if c.election == electPreferred && len(c.replicas) > 0 && c.valid(c.replicas[0]) {
		return c.replicas[0], false
	}
	if c.old.Leader != NoNode && c.valid(c.old.Leader) {
		return c.old.Leader, false
	}
	if i := slices.IndexFunc(c.replicas, c.valid); i >= 0 {
		return c.replicas[i], false
	}
	if c.leaderIsShuttingDown() && slices.Contains(c.isr, c.old.Leader) {
		return c.old.Leader, false
	}
	if len(c.elr) == 0 && len(c.isr) == 0 && len(c.lastELR) == 1 &&
		slices.Contains(c.replicas, c.lastELR[0]) && c.acceptable(c.lastELR[0]) {
		return c.lastELR[0], true
	}
	if c.election == electUnclean || c.canRebuildLostISR() {
		if i := slices.IndexFunc(c.replicas, c.acceptable); i >= 0 {
			return c.replicas[i], true
		}
	}
	return NoNode, false
}

// canRebuildLostISR reports whether a partition that lost its ISR with its state znode may elect any replica.
// It may if all are running, because the winner first copies from the others. An Apache broker does not, so
// a replica that is being added, and may be empty, leaves the decision to the operator.
func (c *change) canRebuildLostISR() bool {
	return c.p.Rules.ZooKeeper && !c.p.Rules.NoLeaderRecovery && len(c.old.ISR) == 0 &&
		len(c.old.Adding)+len(c.adding) == 0 &&
		!slices.ContainsFunc(c.old.Replicas, func(id NodeID) bool { return !c.acceptable(id) })
}

// putISR: without ELR an ISR never becomes empty. Its last member stays: who else would know what was
// acknowledged?
func (c *change) putISR(r *record.PartitionChange) {
	if len(c.isr) == 0 && !c.p.elr() {
		c.isr = c.old.ISR
	}
	if !slices.Equal(c.isr, c.old.ISR) {
		r.ISR = list(c.isr)
	}
	shrank := len(without(c.old.ISR, c.isr...)) > 0
	if shrank && c.p.Image.MetadataVersion() < mvNoEpochBump && r.Leader == record.NoLeaderChange {
		r.Leader = c.old.Leader
	}
}

// putLastKnown remembers who led last when nobody leads, and forgets it when somebody does.
//
// A last leader that an operator elects uncleanly stays listed until it has recovered. That tells it from one
// that was elected automatically, and would wait for the replicas that the operator has given up.
func (c *change) putLastKnown(r *record.PartitionChange) {
	records := c.p.elr() && len(c.old.LastELR) == 0 // Without the feature, an entry is still cleared.
	switch {
	case records && r.Leader == NoNode && c.old.Leader != NoNode && c.old.Leader != c.wiped:
		r.LastKnownELR = []NodeID{c.old.Leader}
	case records && c.old.Leader == NoNode && len(c.old.ISR) == 1 && len(c.isr) == 0 && c.old.ISR[0] != c.wiped:
		r.LastKnownELR = c.old.ISR // It went offline before the feature was enabled.
	case c.byOperator && c.recovering && slices.Contains(c.old.LastELR, r.Leader) &&
		c.p.Image.Broker(r.Leader).catchesUp():
	case len(c.old.LastELR) > 0 && (r.Leader >= 0 || c.old.Recovering && !c.recovering),
		slices.Contains(c.old.LastELR, c.wiped):
		r.LastKnownELR = []NodeID{}
	}
}

func (c *change) putReplicas(r *record.PartitionChange) {
	if !slices.Equal(c.replicas, c.old.Replicas) {
		r.Replicas = list(c.replicas)
	}
	if !slices.Equal(c.removing, c.old.Removing) {
		r.Removing = list(c.removing)
	}
	if !slices.Equal(c.adding, c.old.Adding) {
		r.Adding = list(c.adding)
	}
	if c.p.Image.MetadataVersion() < mvDirectories {
		return
	}
	dirs := make([]UUID, len(c.replicas))
	for i, n := range c.replicas {
		switch dir, ok := c.dirs[n]; {
		case ok:
			dirs[i] = dir
		case slices.Contains(c.old.Replicas, n):
			dirs[i] = c.old.dirOf(n)
		default:
			dirs[i] = c.p.defaultDir(n)
		}
	}
	if r.Replicas != nil || !slices.Equal(dirs, c.old.Dirs) {
		r.Directories = dirs
	}
}

func without(in []NodeID, drop ...NodeID) []NodeID {
	out := make([]NodeID, 0, len(in))
	for _, n := range in {
		if !slices.Contains(drop, n) {
			out = append(out, n)
		}
	}
	return out
}

// list makes an empty list a present one.
func list(in []NodeID) []NodeID {
	if in == nil {
		return []NodeID{}
	}
	return in
}
