package main

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// configKeys are the settings that requests change. No value that they get makes a node delete records or
// refuse a transaction marker as too large.
var configKeys = []string{
	"max.message.bytes", "min.insync.replicas", "cleanup.policy", "leader.replication.throttled.replicas",
	"min.cleanable.dirty.ratio", "unclean.leader.election.enable",
}

func (e *episode) config() (key string, value *string) {
	i := e.IntN(len(configKeys))
	values := [][]string{
		{"100000", " 200000 ", "-1"},
		{"1", "2", "0"},
		{"delete", "compact", "compact,delete", "delete, compact", "delete,delete"},
		{"0:1", "0:1,1:1", "*", "0:"},
		{"0.5", "1", "1.5"},
		{"true", "FALSE", "yes"},
	}[i]
	return rarely(e, 4, configKeys[i], "no.such.key"), rarely(e, 8, new(pick(e, values...)), nil, new(""), new("x"))
}

func (e *episode) createFirstTopics() kmsg.Request {
	names := e.topicNames()
	return &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: requestTimeout, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: names[0], NumPartitions: 3, ReplicationFactor: 1},
		{Topic: names[1], NumPartitions: 2, ReplicationFactor: 1},
	}}
}

func (e *episode) topicRequest() kmsg.Request {
	return e.choose(choice{5, e.createTopics}, choice{2, e.deleteTopics}, choice{3, e.createPartitions},
		choice{3, e.incrementalAlterConfigs}, choice{1, e.alterConfigs}, choice{2, e.describeTopics},
		choice{1, e.deleteRecords}, choice{1, e.listOffsets}, choice{1, e.moveReplicas})
}

// adminTopics are one or two names, which may be the same or invalid.
func (e *episode) adminTopics() (names []string) {
	for range rarely(e, 20, 1, 2) {
		names = append(names, rarely(e, 5, pick(e, e.topicNames()...), "", "..", "a b"))
	}
	return names
}

func (e *episode) replicas() []int32 {
	return rarely(e, 25, []int32{1}, []int32{2}, []int32{1, 1}, []int32{1, 2}, []int32{}, []int32{-1})
}

func (e *episode) createTopics() kmsg.Request {
	req := &kmsg.CreateTopicsRequest{Version: e.version(2, 7), TimeoutMillis: requestTimeout, ValidateOnly: e.percent(15)}
	for _, name := range e.adminTopics() {
		for _, other := range e.topicNames() {
			if e.topic(other).Topic == nil && e.percent(50) {
				name = other
			}
		}
		t := kmsg.CreateTopicsRequestTopic{
			Topic: name, NumPartitions: rarely(e, 15, 1+e.Int32N(3), -1, 0, -2),
			ReplicationFactor: rarely[int16](e, 20, 1, -1, -1, 0, 2),
		}
		if e.percent(25) {
			t.NumPartitions, t.ReplicationFactor = rarely[int32](e, 10, -1, 1), rarely[int16](e, 10, -1, 1)
			for p := range 1 + e.Int32N(2) {
				t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{
					Partition: rarely(e, 10, p, 0, 3), Replicas: e.replicas(),
				})
			}
		}
		for range rarely(e, 35, 0, 1, 2) {
			key, value := e.config()
			t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: value})
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

func (e *episode) deleteTopics() kmsg.Request {
	req := &kmsg.DeleteTopicsRequest{Version: e.version(1, 6), TimeoutMillis: requestTimeout, TopicNames: e.adminTopics()}
	for _, name := range req.TopicNames {
		byName, byID := kmsg.DeleteTopicsRequestTopic{Topic: &name}, kmsg.DeleteTopicsRequestTopic{TopicID: e.topicID(name)}
		req.Topics = append(req.Topics, rarely(e, 8, pick(e, byName, byID),
			kmsg.DeleteTopicsRequestTopic{}, kmsg.DeleteTopicsRequestTopic{Topic: &name, TopicID: byID.TopicID}))
	}
	return req
}

func (e *episode) createPartitions() kmsg.Request {
	req := &kmsg.CreatePartitionsRequest{
		Version: e.version(0, 3), TimeoutMillis: requestTimeout, ValidateOnly: e.percent(15),
	}
	for _, name := range e.adminTopics() {
		more := rarely[int32](e, 35, 1, 2, 0, -1)
		t := kmsg.CreatePartitionsRequestTopic{Topic: name, Count: int32(len(e.topic(name).Partitions)) + more}
		for range rarely(e, 30, 0, 1, 1, 2) {
			t.Assignment = append(t.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: e.replicas()})
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

// incrementalAlterConfigs and alterConfigs name no topic twice, because Apache then never replies.
func (e *episode) incrementalAlterConfigs() kmsg.Request {
	req := &kmsg.IncrementalAlterConfigsRequest{Version: e.version(0, 1), ValidateOnly: e.percent(15)}
	for _, name := range slices.Compact(e.adminTopics()) {
		r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}
		for range rarely(e, 25, 1, 0, 2) {
			key, value := e.config()
			op := rarely(e, 45, kmsg.IncrementalAlterConfigOpSet,
				kmsg.IncrementalAlterConfigOpDelete, kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract)
			r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: op, Value: value})
		}
		req.Resources = append(req.Resources, r)
	}
	return req
}

func (e *episode) alterConfigs() kmsg.Request {
	req := &kmsg.AlterConfigsRequest{Version: e.version(0, 2), ValidateOnly: e.percent(15)}
	for _, name := range slices.Compact(e.adminTopics()) {
		r := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}
		for range e.IntN(3) {
			key, value := e.config()
			r.Configs = append(r.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: key, Value: value})
		}
		req.Resources = append(req.Resources, r)
	}
	return req
}

func (e *episode) describeTopics() kmsg.Request {
	metadata := &kmsg.MetadataRequest{Version: e.version(0, 13), IncludeTopicAuthorizedOperations: e.percent(30)}
	partitions := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: pick[int32](e, 1, 2, 4, 100)}
	byID := metadata.Version >= 12 && e.percent(40)
	for _, name := range e.adminTopics() {
		t := kmsg.MetadataRequestTopic{Topic: &name}
		if byID {
			t = kmsg.MetadataRequestTopic{TopicID: e.topicID(name)}
		}
		metadata.Topics = append(metadata.Topics, t)
		partitions.Topics = append(partitions.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
		if e.percent(25) {
			partitions.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{
				Topic: rarely(e, 20, name, e.topicName()), Partition: e.partition(),
			}
		}
	}
	return pick[kmsg.Request](e, metadata, partitions)
}

func (e *episode) deleteRecords() kmsg.Request {
	return &kmsg.DeleteRecordsRequest{
		Version: e.version(0, 2), TimeoutMillis: requestTimeout, Topics: []kmsg.DeleteRecordsRequestTopic{{
			Topic:      e.topicName(),
			Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: e.partition(), Offset: e.Int64N(5) - 2}},
		}},
	}
}

func (e *episode) listOffsets() kmsg.Request {
	return &kmsg.ListOffsetsRequest{
		Version: e.version(1, 11), ReplicaID: -1, IsolationLevel: pick[int8](e, 0, 1), TimeoutMillis: requestTimeout,
		Topics: []kmsg.ListOffsetsRequestTopic{{Topic: e.topicName(), Partitions: []kmsg.ListOffsetsRequestTopicPartition{{
			Partition: e.partition(), CurrentLeaderEpoch: pick[int32](e, -1, -1, 0, 1),
			Timestamp: pick[int64](e, -1, -1, -2, -4),
		}}}},
	}
}

// moveReplicas can only be refused or change nothing, since there is one broker.
func (e *episode) moveReplicas() kmsg.Request {
	return pick[kmsg.Request](e,
		&kmsg.ElectLeadersRequest{
			Version: e.version(0, 2), ElectionType: pick[int8](e, 0, 1), TimeoutMillis: requestTimeout,
			Topics: []kmsg.ElectLeadersRequestTopic{{Topic: e.topicName(), Partitions: e.somePartitions()}},
		},
		&kmsg.AlterPartitionAssignmentsRequest{
			Version: e.version(0, 1), TimeoutMillis: requestTimeout, AllowReplicationFactorChange: e.percent(70),
			Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
				Topic: e.topicName(), Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{
					{Partition: e.partition(), Replicas: rarely(e, 25, e.replicas(), nil)},
				},
			}},
		})
}
