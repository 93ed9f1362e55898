package znode

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/record"
)

// Assignment is the body of TopicPath. The maps are keyed by partition, and may have gaps.
type Assignment struct {
	TopicID          record.UUID // zero: a tool created the topic, and the controller has yet to add an id
	Partitions       map[int32][]NodeID
	Adding, Removing map[int32][]NodeID // of the partitions that are being reassigned
}

type assignmentJSON struct {
	Version    int                `json:"version"`
	TopicID    string             `json:"topic_id,omitempty"`
	Partitions map[int32][]NodeID `json:"partitions"`
	Adding     map[int32][]NodeID `json:"adding_replicas"`
	Removing   map[int32][]NodeID `json:"removing_replicas"`
}

// Encode writes version 3.
func (a Assignment) Encode() []byte {
	j := assignmentJSON{
		Version: 3, Partitions: withoutEmpty(a.Partitions),
		Adding: withoutEmpty(a.Adding), Removing: withoutEmpty(a.Removing),
	}
	if a.TopicID != (record.UUID{}) {
		j.TopicID = a.TopicID.String()
	}
	return encodeJSON(j)
}

func withoutEmpty(replicas map[int32][]NodeID) map[int32][]NodeID {
	out := make(map[int32][]NodeID, len(replicas))
	for partition, ids := range replicas {
		if len(ids) > 0 {
			out[partition] = ids
		}
	}
	return out
}

// DecodeAssignment reads versions 1 to 3. None of the maps that it returns is nil.
func DecodeAssignment(data []byte) (Assignment, error) {
	var j assignmentJSON
	if err := decodeJSON(data, &j); err != nil {
		return Assignment{}, err
	}
	if len(j.Partitions) == 0 {
		return Assignment{}, malformed("the topic has no partitions")
	}
	for partition, replicas := range j.Partitions {
		if partition < 0 || len(replicas) == 0 || !distinctBrokers(replicas) {
			return Assignment{}, malformed("partition %d cannot have the replicas %v: the list is empty, a broker id is repeated, or a number is negative", partition, replicas)
		}
	}
	a := Assignment{Partitions: j.Partitions, Adding: withoutEmpty(j.Adding), Removing: withoutEmpty(j.Removing)}
	if j.TopicID != "" {
		var err error
		if a.TopicID, err = record.ParseUUID(j.TopicID); err != nil {
			return Assignment{}, malformed("%q is not a topic id", j.TopicID)
		}
	}
	return a, nil
}

func distinctBrokers(ids []NodeID) bool {
	sorted := slices.Clone(ids)
	slices.Sort(sorted)
	return len(ids) == 0 || sorted[0] >= 0 && len(slices.Compact(sorted)) == len(ids)
}

// PartitionState is the body of PartitionStatePath.
type PartitionState struct {
	ControllerEpoch int32 // of the controller that wrote it
	Leader          NodeID
	LeaderEpoch     int32
	ISR             []NodeID
	Recovering      bool // after an unclean election, from inter-broker version 3.2 on (KIP-704)
}

type partitionStateJSON struct {
	ControllerEpoch int32    `json:"controller_epoch"`
	Leader          NodeID   `json:"leader"`
	Version         int      `json:"version"`
	LeaderEpoch     int32    `json:"leader_epoch"`
	ISR             []NodeID `json:"isr"`
	RecoveryState   int8     `json:"leader_recovery_state,omitempty"`
}

// Encode writes version 1.
func (s PartitionState) Encode() []byte {
	j := partitionStateJSON{s.ControllerEpoch, s.Leader, 1, s.LeaderEpoch, nonNil(s.ISR), 0}
	if s.Recovering {
		j.RecoveryState = 1
	}
	return encodeJSON(j)
}

// DecodePartitionState reads the body of PartitionStatePath.
func DecodePartitionState(data []byte) (PartitionState, error) {
	j, ok := scanPartitionState(data)
	if !ok {
		parsed := partitionStateJSON{Leader: -2, LeaderEpoch: -1}
		if err := decodeJSON(data, &parsed); err != nil {
			return PartitionState{}, err
		}
		j = parsed
	}
	if j.Leader < -1 || j.LeaderEpoch < 0 || j.ISR == nil || !distinctBrokers(j.ISR) {
		return PartitionState{}, malformed("the leader, the leader epoch or the ISR is missing or invalid")
	}
	return PartitionState{j.ControllerEpoch, j.Leader, j.LeaderEpoch, j.ISR, j.RecoveryState == 1}, nil
}

// scanPartitionState parses the exact text that Apache and Encode write for a recovered partition, and
// reports false for anything else. A new controller reads every state before it can act, and this is several
// times faster than encoding/json.
func scanPartitionState(data []byte) (j partitionStateJSON, ok bool) {
	ok = true
	numberAfter := func(prefix string) int32 {
		rest, found := bytes.CutPrefix(data, []byte(prefix))
		end := max(bytes.IndexAny(rest, ",]"), 0)
		n, err := strconv.ParseInt(string(rest[:end]), 10, 32)
		data, ok = rest[end:], ok && found && err == nil
		return int32(n)
	}
	j.ControllerEpoch = numberAfter(`{"controller_epoch":`)
	j.Leader = NodeID(numberAfter(`,"leader":`))
	j.LeaderEpoch = numberAfter(`,"version":1,"leader_epoch":`)
	j.ISR = append(make([]NodeID, 0, 3), NodeID(numberAfter(`,"isr":[`)))
	for ok && string(data) != "]}" {
		j.ISR = append(j.ISR, NodeID(numberAfter(",")))
	}
	return j, ok
}

// PartitionList is the body of PreferredElectionPath and of the children of ISRChangesPath.
type PartitionList []ident.TopicPartition

// Reassignment asks for a partition to be moved to other replicas.
type Reassignment struct {
	Topic     string
	Partition int32
	Replicas  []NodeID
}

// Reassignments is the body of ReassignmentsPath.
type Reassignments []Reassignment

type partitionsJSON struct {
	Version    int             `json:"version"`
	Partitions []partitionJSON `json:"partitions"`
}

type partitionJSON struct {
	Topic     string   `json:"topic"`
	Partition *int32   `json:"partition"`
	Replicas  []NodeID `json:"replicas,omitempty"`
}

// Encode writes version 1.
func (l PartitionList) Encode() []byte {
	entries := make([]partitionJSON, len(l))
	for i, p := range l {
		entries[i] = partitionJSON{Topic: p.Topic, Partition: &p.Partition}
	}
	return encodeJSON(partitionsJSON{1, entries})
}

// Encode writes version 1.
func (l Reassignments) Encode() []byte {
	entries := make([]partitionJSON, len(l))
	for i, r := range l {
		entries[i] = partitionJSON{r.Topic, &r.Partition, r.Replicas}
	}
	return encodeJSON(partitionsJSON{1, entries})
}

// DecodePartitionList reads a preferred election or an ISR change notification.
func DecodePartitionList(data []byte) (PartitionList, error) {
	entries, err := decodePartitions(data)
	var list PartitionList
	for _, e := range entries {
		list = append(list, ident.TopicPartition{Topic: e.Topic, Partition: *e.Partition})
	}
	return list, err
}

// DecodeReassignments reads the body of ReassignmentsPath.
func DecodeReassignments(data []byte) (Reassignments, error) {
	entries, err := decodePartitions(data)
	var list Reassignments
	for _, e := range entries {
		if len(e.Replicas) == 0 || !distinctBrokers(e.Replicas) {
			return nil, malformed("%s-%d cannot have the replicas %v: the list is empty, or has a negative or repeated broker id", e.Topic, *e.Partition, e.Replicas)
		}
		list = append(list, Reassignment{e.Topic, *e.Partition, e.Replicas})
	}
	return list, err
}

func decodePartitions(data []byte) ([]partitionJSON, error) {
	var j partitionsJSON
	if err := decodeJSON(data, &j); err != nil {
		return nil, err
	}
	if j.Partitions == nil {
		return nil, malformed("there is no list of partitions")
	}
	for i, e := range j.Partitions {
		if e.Topic == "" || e.Partition == nil || *e.Partition < 0 {
			return nil, malformed("entry %d lacks a topic or a partition, or its partition is negative", i+1)
		}
	}
	return j.Partitions, nil
}
