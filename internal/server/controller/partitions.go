package controller

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
)

func (c *Controller) alterPartition(r *request, q *kmsg.AlterPartitionRequest) {
	p := c.planner(r.w)
	broker := meta.NodeID(q.BrokerID)
	if f := p.CheckEpoch(broker, q.BrokerEpoch); !f.OK() {
		r.reply(Refuse(q, f.Code, f.Message))
		return
	}
	resp := kmsg.NewPtrAlterPartitionResponse()
	resp.Version = q.Version
	var recs [][]byte
	seen := partitionSet[meta.UUID]{}
	for i := range q.Topics {
		t := kmsg.NewAlterPartitionResponseTopic()
		t.TopidID = q.Topics[i].TopicID // sic: the library's spelling
		t.Topic = q.Topics[i].Topic
		if named := p.Image.Topic(t.Topic); q.Version < 2 && named != nil {
			t.TopidID = named.ID
		}
		for j := range q.Topics[i].Partitions {
			in := isrChange(q, t.TopidID, &q.Topics[i].Partitions[j])
			more, res := p.AlterPartition(broker, in)
			if res.Code != kerr.UnknownTopicID && !seen.add(in.Topic, in.Partition) {
				more, res = nil, meta.ISRResult{Code: kerr.InvalidRequest}
			}
			recs = append(recs, more...)
			t.Partitions = append(t.Partitions, alteredPartition(q.Version, in.Partition, &res))
		}
		resp.Topics = append(resp.Topics, t)
	}
	c.writeInternal(r, recs, resp)
}

func isrChange(
	q *kmsg.AlterPartitionRequest, topic meta.UUID, p *kmsg.AlterPartitionRequestTopicPartition,
) *meta.ISRChange {
	in := &meta.ISRChange{
		Topic: topic, Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
		Recovering: p.LeaderRecoveryState == 1,
	}
	if q.Version < 3 {
		in.ISR, in.Epochs = nodes(p.NewISR), make([]int64, len(p.NewISR))
		for i := range in.Epochs {
			in.Epochs[i] = -1
		}
		return in
	}
	for _, e := range p.NewEpochISR {
		in.ISR, in.Epochs = append(in.ISR, meta.NodeID(e.BrokerID)), append(in.Epochs, e.BrokerEpoch)
	}
	return in
}

func alteredPartition(
	version int16, index int32, res *meta.ISRResult,
) kmsg.AlterPartitionResponseTopicPartition {
	switch {
	case version < 2 && res.Code == kerr.UnknownTopicID:
		res.Code = kerr.UnknownTopicOrPartition
	case version < 2 && res.Code == kerr.IneligibleReplica:
		res.Code = kerr.OperationNotAttempted
	}
	out := kmsg.NewAlterPartitionResponseTopicPartition()
	out.Partition, out.ErrorCode = index, int16(res.Code)
	if res.Partition == nil {
		return out
	}
	out.LeaderID, out.LeaderEpoch = int32(res.Partition.Leader), res.Partition.LeaderEpoch
	out.PartitionEpoch = res.Partition.PartitionEpoch
	for _, n := range res.Partition.ISR {
		out.ISR = append(out.ISR, int32(n))
	}
	if res.Partition.Recovering {
		out.LeaderRecoveryState = 1
	}
	return out
}

func (c *Controller) assignDirectories(r *request, q *kmsg.AssignReplicasToDirsRequest) {
	p := c.planner(r.w)
	if !p.Image.Directories() {
		r.reply(Refuse(q, kerr.UnsupportedVersion, ""))
		return
	}
	broker := meta.NodeID(q.BrokerID)
	if f := p.CheckEpoch(broker, q.BrokerEpoch); !f.OK() {
		r.reply(Refuse(q, f.Code, f.Message))
		return
	}
	resp := kmsg.NewPtrAssignReplicasToDirsResponse()
	resp.Version = q.Version
	var recs [][]byte
	seen := partitionSet[meta.UUID]{}
	for _, d := range q.Directories {
		dir := kmsg.NewAssignReplicasToDirsResponseDirectory()
		dir.ID = d.ID
		for _, t := range d.Topics {
			topic := kmsg.NewAssignReplicasToDirsResponseDirectoryTopic()
			topic.TopicID = t.TopicID
			for _, part := range t.Partitions {
				more, code := p.AssignDirectory(broker, t.TopicID, part.Partition, d.ID)
				if !seen.add(t.TopicID, part.Partition) {
					more, code = nil, kerr.InvalidRequest
				}
				recs = append(recs, more...)
				out := kmsg.NewAssignReplicasToDirsResponseDirectoryTopicPartition()
				out.Partition, out.ErrorCode = part.Partition, int16(code)
				topic.Partitions = append(topic.Partitions, out)
			}
			dir.Topics = append(dir.Topics, topic)
		}
		resp.Directories = append(resp.Directories, dir)
	}
	c.writeInternal(r, recs, resp)
}

func (c *Controller) electLeaders(r *request, q *kmsg.ElectLeadersRequest) {
	if q.ElectionType != 0 && q.ElectionType != 1 {
		r.reply(Refuse(q, kerr.InvalidRequest, fmt.Sprintf("Unknown election type %d", q.ElectionType)))
		return
	}
	p := c.planner(r.w)
	topics, all := q.Topics, q.Topics == nil
	if all {
		topics = everyPartition(p.Image)
	}
	var recs [][]byte
	seen := partitionSet[string]{}
	resp := elected(q.Version, topics, func(topic string, index int32) (f meta.Failure, told bool) {
		more, f := p.ElectLeader(topic, index, q.ElectionType == 1)
		if seen.add(topic, index) {
			recs = append(recs, more...)
		}
		return f, !all || f.Code != kerr.ElectionNotNeeded
	})
	c.writeInternal(r, recs, resp)
}

// elected is the answer that tells of each partition what one says, if that is to be told.
func elected(
	version int16, topics []kmsg.ElectLeadersRequestTopic,
	one func(topic string, index int32) (f meta.Failure, told bool),
) *kmsg.ElectLeadersResponse {
	resp := kmsg.NewPtrElectLeadersResponse()
	resp.Version = version
	for _, t := range topics {
		out := kmsg.NewElectLeadersResponseTopic()
		out.Topic = t.Topic
		for _, index := range t.Partitions {
			f, told := one(t.Topic, index)
			if !told {
				continue
			}
			p := kmsg.NewElectLeadersResponseTopicPartition()
			p.Partition, p.ErrorCode, p.ErrorMessage = index, int16(f.Code), text(f.Message)
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func failedElections(q *kmsg.ElectLeadersRequest, f meta.Failure) kmsg.Response {
	resp := elected(q.Version, q.Topics, func(string, int32) (meta.Failure, bool) { return f, true })
	resp.ErrorCode = int16(f.Code)
	return resp
}

func everyPartition(img *meta.Image) (out []kmsg.ElectLeadersRequestTopic) {
	for t := range img.Topics() {
		e := kmsg.NewElectLeadersRequestTopic()
		e.Topic = t.Name
		for n := range t.Partitions {
			e.Partitions = append(e.Partitions, int32(n))
		}
		out = append(out, e)
	}
	return out
}

// partitionSet finds partitions that a request names twice. All of a request is planned on one image, so a
// second change would be checked against a state that the first has already replaced.
type partitionSet[T comparable] map[partitionKey[T]]bool

type partitionKey[T comparable] struct {
	topic T
	index int32
}

// add reports whether the partition is new to the set.
func (s partitionSet[T]) add(topic T, index int32) bool {
	before := len(s)
	s[partitionKey[T]{topic, index}] = true
	return len(s) > before
}
