package main

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// scope is a set of parts of the visible state.
type scope int

const (
	groups scope = 1 << iota
	offsets
	transactions
	records
	topics
	markers // not a part: the request may end a transaction

	everything = groups | offsets | transactions | records | topics
)

// scopeOf returns the state that is read after a request.
func scopeOf(req kmsg.Request) scope {
	switch kmsg.Key(req.Key()) {
	case kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.LeaveGroup, kmsg.ConsumerGroupHeartbeat:
		return groups
	case kmsg.OffsetCommit, kmsg.OffsetDelete, kmsg.DeleteGroups:
		return groups | offsets
	case kmsg.TxnOffsetCommit:
		return groups | offsets | transactions
	case kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn:
		return transactions
	case kmsg.Produce:
		return transactions | records
	case kmsg.InitProducerID, kmsg.EndTxn:
		return markers | transactions | records | offsets
	case kmsg.DeleteRecords:
		return records
	case kmsg.CreateTopics, kmsg.CreatePartitions, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs:
		return topics
	case kmsg.DeleteTopics:
		return everything
	}
	return 0
}

func (e *episode) readState(scope scope) ([]*exchange, error) {
	var reads []kmsg.Request
	if scope&topics != 0 {
		metadata, configs := &kmsg.MetadataRequest{Version: 13}, &kmsg.DescribeConfigsRequest{Version: 4}
		for _, name := range e.topicNames() {
			metadata.Topics = append(metadata.Topics, kmsg.MetadataRequestTopic{Topic: &name})
			configs.Resources = append(configs.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: configKeys,
			})
		}
		reads = append(reads, metadata, configs)
	}
	if scope&groups != 0 {
		reads = append(reads,
			&kmsg.DescribeGroupsRequest{Version: 6, Groups: []string{e.group.id}},
			&kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: []string{e.group.id}})
	}
	if scope&offsets != 0 {
		stable := &kmsg.OffsetFetchRequest{Version: 7, Group: e.group.id, RequireStable: true}
		for _, name := range e.topicNames() {
			stable.Topics = append(stable.Topics, kmsg.OffsetFetchRequestTopic{Topic: name, Partitions: []int32{0, 1, 2}})
		}
		reads = append(reads, &kmsg.OffsetFetchRequest{Version: 7, Group: e.group.id}, stable)
	}
	if scope&transactions != 0 {
		reads = append(reads, &kmsg.DescribeTransactionsRequest{TransactionalIDs: e.transactionalIDs()})
	}
	if scope&records != 0 {
		reads = append(reads, e.recordReads()...)
	}
	if len(reads) == 0 {
		return nil, nil
	}
	e.coverage.countReads(len(reads))
	return e.askBoth(reads...)
}

// recordReads asks for the producers and the committed records of the partitions that get records.
func (e *episode) recordReads() []kmsg.Request {
	producers := &kmsg.DescribeProducersRequest{}
	fetch := &kmsg.FetchRequest{Version: 12, ReplicaID: -1, MaxBytes: 1 << 20, IsolationLevel: 1, SessionEpoch: -1}
	fetch.ReplicaState.Default()
	for _, name := range e.topicNames()[:2] {
		topic := kmsg.FetchRequestTopic{Topic: name}
		for _, partition := range []int32{0, 1} {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.PartitionMaxBytes = partition, 1<<20
			topic.Partitions = append(topic.Partitions, p)
		}
		fetch.Topics = append(fetch.Topics, topic)
		producers.Topics = append(producers.Topics,
			kmsg.DescribeProducersRequestTopic{Topic: name, Partitions: []int32{0, 1}})
	}
	return []kmsg.Request{producers, fetch}
}

// learn records a step on which the nodes agree.
func (e *episode) learn(s *step) {
	finished := []*exchange{s.exchange}
	if mayPark(s.request) {
		finished = nil
	}
	e.group.parked = slices.DeleteFunc(e.group.parked, func(x *exchange) bool {
		if x.waiting[apache] == nil {
			finished = append(finished, x)
		}
		return x.waiting[apache] == nil
	})
	before := *e.group
	e.learnState(s)
	e.group.learnMembers(&before)
	if from, to := before.state(), e.group.state(); from != to {
		e.coverage.countTransition(from + " -> " + to)
	}
	for _, x := range finished {
		if x.replies[apache] == nil && kmsg.Key(x.request.Key()) == kmsg.ApiVersions {
			continue
		}
		e.history = append(e.history, fmt.Sprintf("    %s: %s", x.name(), x.reply(apache)))
		e.coverage.countReply(x)
		e.group.learnReply(x)
	}
}

func (e *episode) learnState(s *step) {
	for _, x := range s.state {
		switch r := x.replies[apache].(type) {
		case *kmsg.MetadataResponse:
			e.topics = r.Topics
			for _, t := range r.Topics {
				if t.ErrorCode == 0 && !slices.Contains(e.topicIDs, t.TopicID) {
					e.topicIDs = append(e.topicIDs, t.TopicID)
				}
			}
		case *kmsg.DescribeGroupsResponse:
			e.group.classic = r.Groups[0]
		case *kmsg.ConsumerGroupDescribeResponse:
			e.group.consumer = r.Groups[0]
		case *kmsg.DescribeTransactionsResponse:
			e.transactions = r.TransactionStates
		case *kmsg.DescribeProducersResponse:
			e.producers = r.Topics
		}
	}
}
