package broker

import (
	"slices"
	"sync"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// groupAPIs returns the APIs of the group coordinator, apart from those of share groups.
func (b *Broker) groupAPIs() []wire.API {
	if b.cfg.Groups == nil {
		return nil
	}
	return []wire.API{
		{Key: 8, Min: 2, Max: 10, Serve: b.serveOffsetCommit, Access: needs{Group: acl.Read, Topic: acl.Read}},
		{
			Key: 9, Min: 1, Max: 10, Serve: b.serveOffsetFetch,
			Access: needs{Group: acl.Describe, Topic: acl.Describe},
		},
		{Key: 11, Min: 0, Max: 9, Serve: b.serveJoinGroup, Access: needs{Group: acl.Read, Topic: acl.Describe}},
		{Key: 12, Min: 0, Max: 4, Serve: b.serveHeartbeat, Access: needs{Group: acl.Read}},
		{Key: 13, Min: 0, Max: 5, Serve: b.serveLeaveGroup, Access: needs{Group: acl.Read}},
		{Key: 14, Min: 0, Max: 5, Serve: b.serveSyncGroup, Access: needs{Group: acl.Read}},
		{Key: 15, Min: 0, Max: 6, Serve: b.serveDescribeGroups, Access: needs{Group: acl.Describe}},
		{
			Key: 16, Min: 0, Max: 5, Serve: b.serveListGroups,
			Access: needs{Cluster: acl.Describe, Group: acl.Describe},
		},
		{Key: 42, Min: 0, Max: 3, Serve: b.serveDeleteGroups, Access: needs{Group: acl.Delete}},
		{Key: 47, Min: 0, Max: 0, Serve: b.serveOffsetDelete, Access: needs{Group: acl.Delete, Topic: acl.Read}},
		{
			Key: 68, Min: 0, Max: 1, Serve: b.serveConsumerGroupHeartbeat,
			Access: needs{Group: acl.Read, Topic: acl.Describe},
		},
		{
			Key: 69, Min: 0, Max: 1, Serve: b.serveConsumerGroupDescribe,
			Access: needs{Group: acl.Describe, Topic: acl.Describe},
		},
		{
			Key: 88, Min: 0, Max: 1, Serve: b.serveStreamsGroupHeartbeat,
			Access: needs{Group: acl.Read, Topic: acl.Describe},
		},
		{
			Key: 89, Min: 0, Max: 1, Serve: b.serveStreamsGroupDescribe,
			Access: needs{Group: acl.Describe, Topic: acl.Describe},
		},
		{
			Key: 93, Min: 0, Max: 0, Serve: b.serveStreamsGroupTopologyDescriptionUpdate,
			Access: needs{Group: acl.Read},
		},
	}
}

// submitToGroup passes a request to this broker's coordinator of a group. T is the type of in's reply.
func submitToGroup[T group.Output](b *Broker, id string, in group.Input, reply func(T)) {
	index, ok := b.groupPartition(id)
	if !ok {
		reply(in.Reject(kerr.NotCoordinator).(T))
		return
	}
	b.cfg.Groups.Submit(index, in, func(out group.Output) { reply(out.(T)) })
}

// groupPartition returns the partition of the offsets topic that holds a group, if that topic exists.
func (b *Broker) groupPartition(id string) (index int32, ok bool) {
	n := partitionCount(b.Image(), offsetsTopic)
	if n == 0 {
		return 0, false
	}
	return record.Coordinator(id, n), true
}

// partitionCount returns the number of a topic's partitions, or 0 if the topic does not exist.
func partitionCount(img *meta.Image, topic string) int32 {
	if t := img.Topic(topic); t != nil {
		return int32(len(t.Partitions))
	}
	return 0
}

// countdown returns a function whose nth call, on any goroutine, runs done. If n is 0, done runs at once.
func countdown(n int, done func()) func() {
	if n == 0 {
		done()
		return func() {}
	}
	var mu sync.Mutex
	return func() {
		mu.Lock()
		n--
		last := n == 0
		mu.Unlock()
		if last {
			done()
		}
	}
}

// distinct removes repeated names in place, keeping the first of each.
func distinct(names []string) []string {
	seen := make(map[string]bool, len(names))
	return slices.DeleteFunc(names, func(name string) bool {
		twice := seen[name]
		seen[name] = true
		return twice
	})
}

// clientHost formats a client's address as Apache Kafka stores it in a group's metadata.
func clientHost(r *wire.Request) string { return "/" + r.Conn.Remote.Addr().Unmap().String() }

// topicLookup is the result of looking up a topic that a request names.
type topicLookup struct {
	topic *meta.Topic
	code  kerr.Code // the error, if topic is nil
}

// lookupTopic finds a topic by id if byID is set, and otherwise by name.
func lookupTopic(img *meta.Image, byID bool, name string, id meta.UUID) topicLookup {
	if byID {
		if t := img.TopicByID(id); t != nil {
			return topicLookup{topic: t}
		}
		return topicLookup{code: kerr.UnknownTopicID}
	}
	if t := img.Topic(name); t != nil {
		return topicLookup{topic: t}
	}
	return topicLookup{code: kerr.UnknownTopicOrPartition}
}

// checkPartition returns the error for a partition of the topic, or kerr.None if it exists.
func (w topicLookup) checkPartition(partition int32) kerr.Code {
	if w.topic == nil {
		return w.code
	}
	if partition < 0 || int(partition) >= len(w.topic.Partitions) {
		return kerr.UnknownTopicOrPartition
	}
	return kerr.None
}
