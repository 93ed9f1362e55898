package zkview

import (
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
)

// Topic is a topic in a control request, with some of its partitions.
type Topic struct {
	Name       string
	ID         meta.UUID
	Partitions []Partition
}

// Partition is a partition's state in a control request.
type Partition struct {
	meta.Partition
	Number  int32
	Offline []meta.NodeID // replicas; only in UpdateMetadata
}

func isValid(topic string, number int32) bool {
	return number >= 0 && number < maxPartitions && meta.TopicNameError(topic) == ""
}

// Hosts reports whether the controller has assigned the replica to this run of the broker.
func (v *View) Hosts(topic string, number int32) bool {
	return v.assigned[topic].Partition(number) != nil
}

// OnLeaderAndISR takes one partition of a LeaderAndIsr request. storedID is the topic id of a log of that
// name on disk, or zero.
func (v *View) OnLeaderAndISR(topic string, id meta.UUID, p Partition, storedID meta.UUID) kerr.Code {
	t := v.assigned[topic]
	old := t.Partition(p.Number)
	switch {
	case !isValid(topic, p.Number) || !slices.Contains(p.Replicas, v.cfg.Self):
		return kerr.UnknownTopicOrPartition
	case id == meta.UUID{}, t != nil && t.ID != id, storedID != meta.UUID{} && storedID != id,
		v.belongsToAnother(id, topic):
		// Tools older than 2.8 drop the id when they rewrite a topic's znode, and the controller then makes a
		// new one. So the log may well hold this topic's records, and must not be replaced.
		return kerr.InconsistentTopicID
	case p.LeaderEpoch < 0 || p.PartitionEpoch < 0:
		return kerr.InvalidRequest
	case old == nil, p.LeaderEpoch > old.LeaderEpoch:
	case p.LeaderEpoch < old.LeaderEpoch:
		return kerr.StaleControllerEpoch
	case p.PartitionEpoch < old.PartitionEpoch, p.PartitionEpoch == old.PartitionEpoch && p.Leader == old.Leader:
		return kerr.None // A new controller repeats every state.
	}
	p.Leader = max(p.Leader, meta.NoNode)
	v.assign(topic, id, p.Number, &p.Partition)
	return kerr.None
}

func (v *View) belongsToAnother(id meta.UUID, topic string) bool {
	t := v.image.TopicByID(id)
	return t != nil && t.Name != topic
}

// OnStopReplica takes one partition of a StopReplica request. If the replica is to be deleted and is not
// hosted, the caller deletes what is on disk.
func (v *View) OnStopReplica(topic string, number, leaderEpoch int32, remove bool) kerr.Code {
	t := v.assigned[topic]
	switch old := t.Partition(number); {
	case !isValid(topic, number):
		return kerr.UnknownTopicOrPartition
	case old == nil:
	case leaderEpoch != NoEpoch && leaderEpoch != Deleting && leaderEpoch < old.LeaderEpoch:
		return kerr.FencedLeaderEpoch
	case remove:
		v.unassign(t, number)
	default:
		stopped := *old
		stopped.Leader = meta.NoNode
		v.assign(topic, t.ID, number, &stopped)
	}
	return kerr.None
}

// adoptISR takes a newer ISR of the same leadership from UpdateMetadata. No LeaderAndIsr follows an
// AlterPartition request, so this is how followers learn the result, and a leader that lost the response.
func (v *View) adoptISR(t Topic, p *Partition) {
	hosted := v.assigned[t.Name]
	old := hosted.Partition(p.Number)
	if old != nil && hosted.ID == t.ID && old.Leader == p.Leader && old.LeaderEpoch == p.LeaderEpoch &&
		old.PartitionEpoch < p.PartitionEpoch {
		next := *old
		next.ISR, next.PartitionEpoch, next.Recovering = p.ISR, p.PartitionEpoch, false
		v.assign(t.Name, t.ID, p.Number, &next)
	}
}

func (v *View) assign(topic string, id meta.UUID, number int32, state *meta.Partition) {
	t := v.changed[topic]
	if t == nil {
		t = &meta.Topic{Name: topic, ID: id}
		if old := v.assigned[topic]; old != nil {
			t.Partitions = slices.Clone(old.Partitions)
		}
		v.changed[topic], v.assigned[topic] = t, t
	}
	for int(number) >= len(t.Partitions) {
		t.Partitions = append(t.Partitions, nil)
	}
	t.Partitions[number] = state
}

func (v *View) unassign(t *meta.Topic, number int32) {
	v.assign(t.Name, t.ID, number, nil)
	if !slices.ContainsFunc(v.assigned[t.Name].Partitions, func(p *meta.Partition) bool { return p != nil }) {
		delete(v.assigned, t.Name)
		v.dropUnusedConfig(t.Name)
	}
}
