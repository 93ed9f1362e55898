package main

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (e *episode) offsetRequest() kmsg.Request {
	return e.choose(choice{6, e.offsetCommit}, choice{3, e.offsetFetch}, choice{2, e.offsetDelete})
}

// committer is a member, or a client outside the group.
func (e *episode) committer() member {
	if e.percent(15) || len(e.group.members()) == 0 && e.percent(80) {
		return member{epoch: -1}
	}
	return e.speaker(anyMember)
}

// offsetMetadata is rarely longer than the suite's offset.metadata.max.bytes.
func (e *episode) offsetMetadata() *string {
	return rarely(e, 20, new(""), nil, new("m"), new("m"), new(strings.Repeat("m", 17)))
}

func (e *episode) offsetCommit() kmsg.Request {
	m := e.committer()
	req := &kmsg.OffsetCommitRequest{
		Version: e.version(2, 10), Group: e.group.id, Generation: m.epoch, MemberID: m.id, InstanceID: m.instance,
		RetentionTimeMillis: pick[int64](e, -1, longTimeout),
	}
	for _, name := range e.someTopics() {
		t := kmsg.OffsetCommitRequestTopic{Topic: name, TopicID: e.topicID(name)}
		for _, p := range e.somePartitions() {
			t.Partitions = append(t.Partitions, kmsg.OffsetCommitRequestTopicPartition{
				Partition: p, Offset: rarely(e, 3, int64(e.steps), -1, -5), LeaderEpoch: pick[int32](e, -1, 0, 7),
				Metadata: e.offsetMetadata(),
			})
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

func (e *episode) offsetFetch() kmsg.Request {
	req := &kmsg.OffsetFetchRequest{Version: e.version(1, 10), Group: e.groupID(), RequireStable: e.percent(50)}
	group := kmsg.OffsetFetchRequestGroup{Group: req.Group, MemberEpoch: -1}
	if e.percent(50) {
		m := e.committer()
		group.MemberID, group.MemberEpoch = &m.id, m.epoch
	}
	if req.Version < 2 || e.percent(70) {
		for _, name := range e.someTopics() {
			partitions := e.somePartitions()
			req.Topics = append(req.Topics, kmsg.OffsetFetchRequestTopic{Topic: name, Partitions: partitions})
			group.Topics = append(group.Topics,
				kmsg.OffsetFetchRequestGroupTopic{Topic: name, TopicID: e.topicID(name), Partitions: partitions})
		}
	}
	req.Groups = append(req.Groups, group)
	if e.percent(10) {
		req.Groups = append(req.Groups, kmsg.OffsetFetchRequestGroup{Group: e.prefix + "other", MemberEpoch: -1})
	}
	return req
}

func (e *episode) offsetDelete() kmsg.Request {
	req := &kmsg.OffsetDeleteRequest{Group: e.groupID()}
	for _, name := range e.someTopics() {
		t := kmsg.OffsetDeleteRequestTopic{Topic: name}
		for _, p := range e.somePartitions() {
			t.Partitions = append(t.Partitions, kmsg.OffsetDeleteRequestTopicPartition{Partition: p})
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}
