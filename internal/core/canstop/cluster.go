package canstop

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/ident"
)

// Cluster is what has been observed of a Kafka cluster since the question was asked.
type Cluster struct {
	Quorum  *Quorum           // nil in ZooKeeper mode
	Brokers map[int32]*Broker // those that are not fenced; nil for one that did not answer
	// Moves has an entry for each reassignment.
	Moves map[ident.TopicPartition]Move
	// SeesAnyTopic says that the user may describe a topic of an arbitrary name.
	SeesAnyTopic bool
}

// Move is a reassignment.
type Move struct{ Adding, Removing []int32 }

// Broker is what a broker has answered.
type Broker struct {
	NotReady     bool
	CutOff       bool    // It says that it has lost the controller or ZooKeeper.
	Unreachable  bool    // Most brokers fail to call it, so they could not follow it.
	HiddenTopics bool    // It has logs of topics that the user may not describe.
	CannotReach  []int32 // brokers that it fails to fetch from

	// Partitions is its own view of the partitions that have a replica on the node in question.
	Partitions map[ident.TopicPartition]Partition
	// FirstEnds and LastEnds are the end offsets of its working replicas, in the first and the last reading.
	FirstEnds, LastEnds map[ident.TopicPartition]int64
}

// Partition is a partition's metadata.
type Partition struct {
	Leader        int32 // negative if there is none
	Replicas, ISR []int32
	MinISR        int // 0 if unknown
}

// Decide says whether a node can stop. Brokers learn of a change at different times, and their defaults for
// min.insync.replicas may differ, so the stop must be safe in the view of each.
func (c *Cluster) Decide(node int32) Verdict {
	v := Verdict{Node: int64(node)}
	_, exists := c.Brokers[node]
	if c.Quorum != nil {
		v = c.Quorum.without(v.Node)
		_, isMember := c.Quorum.Membership.Member(v.Node)
		exists = exists || isMember
	}
	if c.mayHideTopicsOf(node) {
		return Unknown(v.Node, "this user may not describe all topics", true)
	}
	witnesses := slices.DeleteFunc(slices.Sorted(maps.Keys(c.Brokers)), c.lacksMetadata)
	if len(witnesses) == 0 {
		return Unknown(v.Node, "no broker with current metadata answers at its advertised address", false)
	}
	obstacles, notes := map[ident.TopicPartition]string{}, map[ident.TopicPartition]string{}
	for _, witness := range witnesses {
		for id, p := range c.Brokers[witness].Partitions {
			exists = true
			copies := len(without(p.Replicas, c.Moves[id].Removing...))
			switch obstacle := c.obstacle(node, id, p); {
			case obstacle != "":
				obstacles[id] = obstacle
			case copies == 1:
				notes[id] = "the only replica is offline during the stop"
			case copies <= p.MinISR:
				notes[id] = "min.insync.replicas needs every replica, so writes fail during the stop"
			}
		}
	}
	if !exists {
		return noSuchNode(v.Node)
	}
	v.Obstacles = append(v.Obstacles, groupByText(obstacles)...)
	v.Notes = append(v.Notes, groupByText(notes)...)
	return v
}

// mayHideTopicsOf reports whether the node may have partitions that the metadata does not show to this user.
// Only the node's own list of logs settles that. Without it, the user must be able to see everything.
func (c *Cluster) mayHideTopicsOf(node int32) bool {
	if b := c.Brokers[node]; b != nil {
		return b.HiddenTopics
	}
	for _, b := range c.Brokers {
		if b != nil && b.HiddenTopics {
			return true
		}
	}
	return !c.SeesAnyTopic
}

func (c *Cluster) lacksMetadata(broker int32) bool {
	b := c.Brokers[broker]
	return b == nil || b.CutOff || c.Quorum != nil && !c.Quorum.Current[int64(broker)]
}

// obstacle returns why a partition cannot do without the node, or "".
func (c *Cluster) obstacle(node int32, id ident.TopicPartition, p Partition) string {
	if p.MinISR < 1 {
		return "cannot tell: min.insync.replicas is unknown"
	}
	move := c.Moves[id]
	var now, afterMove tally // A reassignment may end at any time during the stop.
	for _, replica := range slices.Sorted(slices.Values(without(p.Replicas, node))) {
		fault := c.replicaFault(replica, node, id, p)
		if slices.Contains(move.Adding, replica) && !slices.Contains(p.ISR, replica) {
			afterMove.inSync++ // The reassignment does not end before this replica is in sync.
			continue
		}
		now.add(replica, fault)
		if !slices.Contains(move.Removing, replica) {
			afterMove.add(replica, fault)
		}
	}
	if len(move.Adding) > 0 && len(without(p.Replicas, move.Removing...)) > p.MinISR {
		// The partition is meant to have a replica to spare, even if it has none yet.
		now.faults = append(now.faults, "a reassignment is under way")
	}
	if len(afterMove.faults) > 0 && len(move.Removing) > 0 {
		afterMove.faults = append(afterMove.faults, "a reassignment removes other replicas")
	}
	return cmp.Or(now.shortfall(p.MinISR), afterMove.shortfall(p.MinISR))
}

// tally counts the replicas that a partition can rely on, and says why the others do not count.
type tally struct {
	inSync int
	faults []string
}

func (t *tally) add(replica int32, fault string) {
	if fault == "" {
		t.inSync++
	} else {
		t.faults = append(t.faults, fmt.Sprintf("broker %d %s", replica, fault))
	}
}

// shortfall returns "" if the replicas suffice, or if there are too few by design.
func (t *tally) shortfall(minISR int) string {
	if t.inSync >= minISR || len(t.faults) == 0 {
		return ""
	}
	return fmt.Sprintf("in-sync replicas would be %d, below min.insync.replicas=%d: %s",
		t.inSync, minISR, strings.Join(t.faults, "; "))
}

func without(ids []int32, drop ...int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return slices.Contains(drop, id) })
}

// replicaFault returns why a replica cannot be relied on while the node is stopped, or "".
func (c *Cluster) replicaFault(replica, node int32, id ident.TopicPartition, p Partition) string {
	b, isListed := c.Brokers[replica]
	switch {
	case !isListed:
		return "is down"
	case b == nil:
		return "does not answer"
	case p.Leader < 0 || !slices.Contains(p.ISR, replica):
		return "is out of sync"
	case c.lacksMetadata(replica):
		return "does not keep up with the metadata"
	case b.NotReady:
		return "is not ready"
	case b.Unreachable:
		return "cannot be reached by the other brokers"
	}
	end, isOnline := b.LastEnds[id]
	leader := c.Brokers[p.Leader]
	mayLead := func(other int32) bool {
		return other != node && c.Brokers[other] != nil && slices.Contains(p.ISR, other)
	}
	switch {
	case !isOnline:
		return "does not serve its replica"
	case leader != nil && end < leader.FirstEnds[id]:
		return "is behind the leader"
	case slices.ContainsFunc(b.CannotReach, mayLead):
		return "cannot fetch from another replica"
	}
	return ""
}
