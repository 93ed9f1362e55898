package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
)

// These rules find a node or a rack whose loss would stop something that was meant to survive it. One voter,
// one replica and one rack are deliberate, and are not reported. The rules judge the assignments, so a
// rolling restart adds no finding.

const smallestRedundantQuorum = 3

func (e *evaluation) checkRedundancy() {
	var voters []meta.NodeID
	for _, m := range e.Quorum {
		if m.Voter {
			voters = append(voters, m.ID)
		}
	}
	e.checkVoterCount(voters)
	e.checkSpareReplicas()

	racks := e.racks()
	names := sortedUnion(slices.Collect(maps.Values(racks)), nil)
	if len(names) < 2 {
		return
	}
	for _, name := range names {
		e.checkRack(name, racks, voters)
	}
}

func (e *evaluation) checkVoterCount(voters []meta.NodeID) {
	if len(voters) == 0 || len(voters) >= smallestRedundantQuorum {
		return
	}
	var idle examples
	for _, id := range slices.Sorted(maps.Keys(e.reports)) {
		if e.reports[id].IsController && !slices.Contains(voters, id) {
			idle.add(fmt.Sprint("controller ", id))
		}
	}
	if len(voters) == 1 && idle.count == 0 {
		return
	}
	cause := "the quorum has two voters, and ends with the loss of either"
	if len(voters) == 1 {
		cause = "the quorum ends with the loss of its only voter"
	}
	if idle.count > 0 {
		cause += fmt.Sprintf("; there is no vote for %s", &idle)
	}
	e.addMargin(subject{where: "the metadata quorum"}, SinglePointOfFailure, cause,
		"Add controllers to the quorum until three vote. "+
			e.command("metadata-quorum", "describe --status")+" lists the voters.")
}

func (e *evaluation) checkSpareReplicas() {
	var topics examples
	for _, t := range usersFirst(e.Topics) {
		// A partition that has already lost a replica is UnderMinISR.
		needsAll := func(p *meta.Partition) bool { return len(p.Replicas) == t.MinISR && len(p.ISR) == t.MinISR }
		if t.MinISR > 1 && slices.ContainsFunc(t.Partitions, needsAll) {
			topics.add("topic " + e.topicName(t.Name))
		}
	}
	if topics.count > 0 {
		e.addMargin(subject{where: topics.String()}, SinglePointOfFailure,
			fmt.Sprintf("the loss of one broker stops writes with acks=all to %s: min.insync.replicas needs every replica", &topics),
			"Add a replica, or lower the setting. "+e.command("topics", "--describe")+" shows both.")
	}
}

// racks returns the rack of each node that is known to have one.
func (e *evaluation) racks() map[meta.NodeID]string {
	racks := map[meta.NodeID]string{}
	for id, r := range e.reports {
		racks[id] = r.Rack
	}
	for _, b := range e.Brokers {
		racks[b.ID] = b.Rack
	}
	maps.DeleteFunc(racks, func(_ meta.NodeID, rack string) bool { return rack == "" })
	return racks
}

// checkRack reports what survives the loss of any one node, but not that of this rack.
func (e *evaluation) checkRack(name string, racks map[meta.NodeID]string, voters []meta.NodeID) {
	stops := func(members []meta.NodeID, needed int) bool {
		left := 0
		for _, id := range members {
			if racks[id] != name {
				left++
			}
		}
		return len(members) > needed && left < needed
	}
	var stopped examples
	if stops(voters, len(voters)/2+1) {
		stopped.add("the quorum")
	}
	for _, t := range usersFirst(e.Topics) {
		for i, p := range t.Partitions {
			if stops(p.Replicas, max(1, t.MinISR)) {
				stopped.add("writes to " + e.partitionName(PartitionID{t.Name, int32(i)}))
			}
		}
	}
	if stopped.count > 0 {
		rack := subject{where: fmt.Sprintf("rack %.100q", name)}
		e.addMargin(rack, SinglePointOfFailure, fmt.Sprintf("the loss of %s stops %s", rack, &stopped),
			"Spread the voters and each partition's replicas over three racks. "+
				e.command("topics", "--describe")+" shows the replicas.")
	}
}

// checkEnsembleSize reports an ensemble that is known to have exactly two voters.
func (l *findingList) checkEnsembleSize(e *Ensemble) {
	voters := map[string]bool{}
	for _, s := range e.Servers {
		if e.Partial || !s.Role.Serves() {
			return
		}
		if s.Role == RoleLeader || s.Role == RoleFollower {
			voters[s.ID] = true
		}
	}
	if len(voters) == 2 && !voters[""] {
		l.addMargin(subject{where: "the ensemble"}, SinglePointOfFailure,
			"the ensemble has two voters, and loses its quorum with either",
			"Add a third voter to `zoo.cfg`, or with `reconfig`.")
	}
}
