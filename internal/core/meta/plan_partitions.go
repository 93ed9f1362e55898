package meta

import (
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/tags"
)

// MorePartitions asks for a topic to have Count partitions. Assignments, if given, place the new ones in
// order.
type MorePartitions struct {
	Name        string
	Count       int32
	Assignments [][]NodeID
	Assigned    bool // The request has a list of assignments, which may be empty.
}

// CreatePartitions plans additional partitions. The results are in the order of the request.
func (p *Planner) CreatePartitions(in []MorePartitions) (recs [][]byte, results []TopicResult) {
	o := p.newOutput()
	count, total, denied := map[string]int{}, 0, make([]bool, len(in))
	for i := range in {
		count[in[i].Name]++
		denied[i] = !p.authorize(acl.Topic, in[i].Name).OK()
		if t := p.Image.Topic(in[i].Name); t != nil && !denied[i] { // The limit must not reveal a topic.
			total += max(int(in[i].Count)-len(t.Partitions), 0)
		}
	}
	pl := p.newPlacer()
	for i := range in {
		r := TopicResult{Name: in[i].Name}
		switch {
		case count[in[i].Name] > 1:
			r.Failure = failf(kerr.InvalidRequest, "Duplicate topic name.")
		case denied[i]:
			r.Code = kerr.TopicAuthorizationFailed
		case p.Image.Mirror(in[i].Name).State != tags.NoMirror && !p.mayChangeMirrors():
			r.Failure = mirrorStateDenial
		case total > maxPartitionsPerRequest:
			r.Failure = failf(kerr.PolicyViolation, "Excessively large number of additional partitions per request.")
		default:
			r.Failure = p.addPartitions(o, &in[i], pl)
		}
		results = append(results, r)
	}
	return o.recs, results
}

// IsInternalTopic reports whether a coordinator keeps its state in a topic.
func IsInternalTopic(name string) bool {
	return name == OffsetsTopic || name == TransactionsTopic || name == ShareStateTopic
}

// The topics of the group coordinator and of the transaction coordinator.
const (
	OffsetsTopic      = "__consumer_offsets"
	TransactionsTopic = "__transaction_state"
)

func (p *Planner) addPartitions(o *planOutput, in *MorePartitions, pl *placer) Failure {
	t := p.Image.Topic(in.Name)
	if t == nil || len(t.Partitions) == 0 {
		return Failure{Code: kerr.UnknownTopicOrPartition}
	}
	current := len(t.Partitions)
	switch {
	case int(in.Count) == current:
		return failf(kerr.InvalidPartitions, "Topic already has %d partition(s).", current)
	case int(in.Count) < current:
		return failf(kerr.InvalidPartitions,
			"The topic %s currently has %d partition(s); %d would not be an increase.", in.Name, current, in.Count)
	case IsInternalTopic(in.Name):
		return failf(kerr.InvalidPartitions, "The partitions of %s cannot be changed: their number decides where each coordinator's state is, so offsets and transactions would be lost.", in.Name)
	case in.Name == remoteLogMetadataTopic:
		return failf(kerr.InvalidPartitions, "The partitions of %s cannot be changed: their number decides where each remote segment is recorded, so tiered records would become unreadable.", in.Name)
	case in.Assigned && len(in.Assignments) != int(in.Count)-current:
		return badAssignment(
			"Attempted to add %d additional partition(s), but only %d assignment(s) were specified.",
			int(in.Count)-current, len(in.Assignments))
	}
	rules, _ := p.topicLimits()
	if f := rules.checkPartitions(int(in.Count)); !f.OK() {
		return f
	}
	rf := len(t.Partitions[0].Replicas)
	placement, f := in.Assignments, Failure{}
	if in.Assigned {
		f = p.checkAssignments(in.Assignments, rf, current)
	} else {
		placement, f = pl.place(int(in.Count)-current, rf)
	}
	if f.OK() {
		f = p.chargeMutationQuota(len(placement))
	}
	if !f.OK() {
		return f
	}
	for n, replicas := range placement {
		o.add(p.newPartition(replicas).record(t.ID, int32(current+n)))
	}
	return Failure{}
}

func (p *Planner) checkAssignments(in [][]NodeID, rf, first int) Failure {
	for i, replicas := range in {
		if f := p.checkAssignment(replicas); !f.OK() {
			return f
		}
		if len(replicas) != rf {
			return badAssignment("The manual partition assignment includes a partition with %d replica(s), but this is not consistent with previous partitions, which have %d replica(s).",
				len(replicas), rf)
		}
		if !slices.ContainsFunc(replicas, p.isActive) {
			return badAssignment("All brokers specified in the manual partition assignment for partition %d are fenced or in controlled shutdown.", first+i)
		}
	}
	return Failure{}
}

// ISRChange is what a partition's leader proposes (AlterPartition).
type ISRChange struct {
	Topic          UUID
	Partition      int32
	LeaderEpoch    int32
	PartitionEpoch int32
	ISR            []NodeID
	Epochs         []int64 // The broker epoch of each member of ISR, or -1 if it is unknown.
	Recovering     bool
	Successors     []NodeID // The leader would rather have one of these elected than the ISR changed.
}

// ISRResult is the partition after the change.
type ISRResult struct {
	Code      kerr.Code
	Partition *Partition
}

// AlterPartition plans one ISR change proposed by a broker.
func (p *Planner) AlterPartition(broker NodeID, in *ISRChange) (recs [][]byte, res ISRResult) {
	t := p.Image.TopicByID(in.Topic)
	if t == nil {
		return nil, ISRResult{Code: kerr.UnknownTopicID}
	}
	part := t.Partition(in.Partition)
	if part == nil {
		return nil, ISRResult{Code: kerr.UnknownTopicOrPartition}
	}
	if len(in.Successors) > 0 {
		if election, code := p.handOver(broker, t, in); code != kerr.None {
			return election, ISRResult{Code: code}
		}
	}
	if p.Rules.ZooKeeper {
		return p.alterPartitionInZooKeeper(broker, t, in)
	}
	if code := p.checkISR(broker, part, in); code != kerr.None {
		if code == kerr.IneligibleReplica && len(without(in.ISR, part.ISR...)) > 0 {
			recs = p.bumpPartitionEpoch(t, in.Partition)
		}
		return recs, ISRResult{Code: code}
	}
	c := p.newChange(t, in.Partition)
	c.isr, c.recovering = in.ISR, in.Recovering
	r := c.build()
	if r == nil {
		return nil, ISRResult{Partition: part}
	}
	after, err := part.merge(r)
	if err != nil {
		return nil, ISRResult{Code: kerr.UnknownServerError}
	}
	o := p.newOutput()
	o.add(r)
	if after.Leader != part.Leader {
		return o.recs, ISRResult{Code: kerr.NewLeaderElected}
	}
	return o.recs, ISRResult{Partition: after}
}

// bumpPartitionEpoch makes the rejection of an ISR expansion final. The leader stops waiting for the rejected
// replica, so a delayed copy of the same request must not succeed once that replica is unfenced again: it
// would enter the ISR without the records committed in between.
func (p *Planner) bumpPartitionEpoch(t *Topic, index int32) [][]byte {
	r, o := record.NewPartitionChange(), p.newOutput()
	r.TopicID, r.PartitionID, r.ISR = t.ID, index, t.Partitions[index].ISR
	o.add(r)
	return o.recs
}

func (p *Planner) checkISR(broker NodeID, part *Partition, in *ISRChange) kerr.Code {
	switch {
	case p.Rules.ZooKeeper && in.LeaderEpoch < part.LeaderEpoch:
		return kerr.FencedLeaderEpoch // The partition epoch of a restored state begins again at 0.
	case in.LeaderEpoch > part.LeaderEpoch, in.PartitionEpoch > part.PartitionEpoch:
		return kerr.NotController // The sender has newer metadata than this controller.
	case in.LeaderEpoch < part.LeaderEpoch:
		return kerr.FencedLeaderEpoch
	case broker != part.Leader:
		return kerr.InvalidRequest
	case in.PartitionEpoch < part.PartitionEpoch:
		return kerr.InvalidUpdateVersion
	case !slices.Contains(in.ISR, broker):
		return kerr.InvalidRequest
	case in.Recovering && (len(in.ISR) > 1 || !part.Recovering):
		return kerr.InvalidRequest
	}
	for i, n := range in.ISR {
		if !slices.Contains(part.Replicas, n) || slices.Contains(in.ISR[:i], n) {
			return kerr.InvalidRequest
		}
	}
	for i, n := range in.ISR {
		if p.Rules.ZooKeeper && n == broker {
			continue // It may still lead during its controlled shutdown.
		}
		b := p.Image.Broker(n)
		if !b.Active() || in.Epochs[i] != -1 && in.Epochs[i] != b.Epoch {
			return kerr.IneligibleReplica
		}
	}
	return kerr.None
}

// ElectLeader plans an election of one partition, preferred or unclean.
func (p *Planner) ElectLeader(name string, index int32, unclean bool) (recs [][]byte, f Failure) {
	t := p.Image.Topic(name)
	if t == nil {
		return nil, failf(kerr.UnknownTopicOrPartition, "No such topic as %s", name)
	}
	part := t.Partition(index)
	if part == nil {
		return nil, failf(kerr.UnknownTopicOrPartition, "No such partition as %s-%d", name, index)
	}
	if unclean && part.Recovering && p.Image.Broker(part.Leader).catchesUpBeforeLeading() {
		return p.stopWaitingForReplicas(t, index), Failure{}
	}
	if unclean && part.Leader != NoNode || !unclean && part.Leader == part.PreferredLeader() {
		return nil, failf(kerr.ElectionNotNeeded, "Leader election not needed for topic partition.")
	}
	c := p.newChange(t, index)
	c.election = electPreferred
	if unclean {
		c.election, c.byOperator, c.acceptsPartial = electUnclean, true, true
	}
	r := c.build()
	if r == nil && unclean {
		return nil, failf(kerr.EligibleLeadersNotAvailable,
			"Eligible topic partition leaders are not available.%s", p.withdrawnReplicaAdvice(part))
	}
	if r == nil {
		return nil, failf(kerr.PreferredLeaderNotAvailable, "The preferred leader was not available.")
	}
	o := p.newOutput()
	o.add(r)
	return o.recs, Failure{}
}

// withdrawnReplicaAdvice returns sentences for the operator if a running, eligible replica has reported its
// directory as lost. A follower on a full disk does so while it waits for another eligible replica: see
// replica.YieldsElections. The controller cannot elect it, because a replica without a log looks the same.
func (p *Planner) withdrawnReplicaAdvice(part *Partition) string {
	var withdrawn []NodeID
	for _, id := range part.ELR {
		if part.dirOf(id) == DirLost && p.isActive(id) && p.Image.Broker(id).catchesUpBeforeLeading() {
			withdrawn = append(withdrawn, id)
		}
	}
	if len(withdrawn) == 0 {
		return ""
	}
	const format = " The running brokers %v report their replicas as offline; `kalda doctor` says why. " +
		"If a disk is full, free space on it, or start the last leader. " +
		"If neither is possible, set unclean.leader.election.enable=true on the topic until it has a leader, which can lose records."
	return fmt.Sprintf(format, withdrawn)
}

// stopWaitingForReplicas tells a leader that is catching up to use only the live replicas. It does so by
// clearing the recovery state. Normally only the leader clears that state, so it recognizes the operator's
// request.
func (p *Planner) stopWaitingForReplicas(t *Topic, index int32) [][]byte {
	o, c := p.newOutput(), p.newChange(t, index)
	c.recovering = false
	c.addTo(o)
	return o.recs
}

// AssignDirectory plans the record of the directory in which a broker has found its replica.
func (p *Planner) AssignDirectory(
	broker NodeID, topic UUID, index int32, dir UUID,
) (recs [][]byte, code kerr.Code) {
	t := p.Image.TopicByID(topic)
	if t == nil {
		return nil, kerr.UnknownTopicID
	}
	part := t.Partition(index)
	if part == nil {
		return nil, kerr.UnknownTopicOrPartition
	}
	if !slices.Contains(part.Replicas, broker) {
		return nil, kerr.NotLeaderOrFollower
	}
	c := p.newChange(t, index)
	c.dirs[broker] = dir
	switch b, old := p.Image.Broker(broker), part.dirOf(broker); {
	case !b.dirOnline(dir):
		c.exclude(broker)
	case old == DirLost || b.dirOnline(old) || len(part.Replicas) == 1:
	case slices.Contains(part.ELR, broker):
		// The old directory is gone. After a clean shutdown the log was probably moved by hand, but any
		// other eligible replica is a safer choice.
		c.uncleanShutdown = broker
	case !slices.Contains(part.ISR, broker) && !b.catchesUpBeforeLeading():
		c.exclude(broker)
		c.wiped = broker
	}
	o := p.newOutput()
	c.addTo(o)
	return o.recs, kerr.None
}

// ShareStateTopic holds the state of share groups.
const ShareStateTopic = "__share_group_state"
