package apply

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/desired"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/tool/java"
)

// mode says whether a request makes its changes, or only tries them out.
type mode bool

const (
	tryOut  mode = true
	forReal mode = false
)

// isDone returns an operation's isDone. A trial that meets the quota has passed every other check. A real
// change that meets one of the codes was made by a request whose response was lost, or by somebody else, and
// the comparison at the end of the run shows whether it is the wanted one.
func (m mode) isDone(alreadyMade ...*kerr.Error) func(error) bool {
	if m == tryOut {
		return hasCode(kerr.ThrottlingQuotaExceeded)
	}
	return hasCode(alreadyMade...)
}

type topicChange = *desired.TopicChange

func topicName(c topicChange) string { return c.Name }

func isCreation(c topicChange) bool { return c.Action == desired.Create }
func isDeletion(c topicChange) bool { return c.Action == desired.Delete }
func hasNewSettings(c topicChange) bool {
	return c.Action == desired.Change && len(c.Set)+len(c.Unset) > 0
}
func hasNewPartitions(c topicChange) bool { return c.AddedPartitions > 0 }
func hasNewReplicas(c topicChange) bool   { return c.ChangesReplicas }

func (s *session) createTopics(m mode) operation[topicChange] {
	const clusterDefault, assumedDefaultPartitions = -1, 100
	send := func(changes []topicChange) ([]error, error) {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.ValidateOnly = m == tryOut
		for _, c := range changes {
			topic := kmsg.CreateTopicsRequestTopic{
				Topic: c.Name, NumPartitions: cmp.Or(c.Entry.Partitions, clusterDefault),
				ReplicationFactor: cmp.Or(c.Entry.ReplicationFactor, clusterDefault),
			}
			for _, key := range slices.Sorted(maps.Keys(c.Set)) {
				topic.Configs = append(topic.Configs,
					kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: new(c.Set[key])})
			}
			req.Topics = append(req.Topics, topic)
		}
		resp, err := request[*kmsg.CreateTopicsResponse](s, s.anyBroker(), req)
		if err != nil {
			return nil, err
		}
		results := map[string]error{}
		for _, t := range resp.Topics {
			results[t.Topic] = java.ErrorFor(t.ErrorCode, t.ErrorMessage)
		}
		return inOrder(changes, topicName, results), nil
	}
	records := func(c topicChange) int {
		return 1 + len(c.Set) + int(cmp.Or(c.Entry.Partitions, assumedDefaultPartitions))
	}
	return operation[topicChange]{records, send, m.isDone(kerr.TopicAlreadyExists)}
}

func (s *session) alterSettings(m mode) operation[topicChange] {
	type alteration = kmsg.IncrementalAlterConfigsRequestResourceConfig
	send := func(changes []topicChange) ([]error, error) {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.ValidateOnly = m == tryOut
		for _, c := range changes {
			topic := kmsg.IncrementalAlterConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: c.Name,
			}
			for _, key := range slices.Sorted(maps.Keys(c.Set)) {
				topic.Configs = append(topic.Configs,
					alteration{Name: key, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(c.Set[key])})
			}
			for _, key := range c.Unset {
				topic.Configs = append(topic.Configs, alteration{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete})
			}
			req.Resources = append(req.Resources, topic)
		}
		resp, err := request[*kmsg.IncrementalAlterConfigsResponse](s, s.anyBroker(), req)
		if err != nil {
			return nil, err
		}
		results := map[string]error{}
		for _, r := range resp.Resources {
			results[r.ResourceName] = java.ErrorFor(r.ErrorCode, r.ErrorMessage)
		}
		return inOrder(changes, topicName, results), nil
	}
	return operation[topicChange]{func(c topicChange) int { return len(c.Set) + len(c.Unset) }, send, nil}
}

func (s *session) addPartitions(m mode) operation[topicChange] {
	send := func(changes []topicChange) ([]error, error) {
		req := kmsg.NewPtrCreatePartitionsRequest()
		req.ValidateOnly = m == tryOut
		for _, c := range changes {
			req.Topics = append(req.Topics,
				kmsg.CreatePartitionsRequestTopic{Topic: c.Name, Count: c.Entry.Partitions})
		}
		resp, err := request[*kmsg.CreatePartitionsResponse](s, s.anyBroker(), req)
		if err != nil {
			return nil, err
		}
		results := map[string]error{}
		for _, t := range resp.Topics {
			results[t.Topic] = java.ErrorFor(t.ErrorCode, t.ErrorMessage)
		}
		return inOrder(changes, topicName, results), nil
	}
	records := func(c topicChange) int { return c.AddedPartitions }
	return operation[topicChange]{records, send, m.isDone(kerr.InvalidPartitions)}
}

func (s *session) deleteTopics() operation[topicChange] {
	send := func(changes []topicChange) ([]error, error) {
		req := kmsg.NewPtrDeleteTopicsRequest()
		for _, c := range changes {
			req.TopicNames = append(req.TopicNames, c.Name)
			req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &c.Name})
		}
		resp, err := request[*kmsg.DeleteTopicsResponse](s, s.anyBroker(), req)
		if err != nil {
			return nil, err
		}
		results := map[string]error{}
		for _, t := range resp.Topics {
			if t.Topic != nil {
				results[*t.Topic] = java.ErrorFor(t.ErrorCode, t.ErrorMessage)
			}
		}
		return inOrder(changes, topicName, results), nil
	}
	return operation[topicChange]{nil, send, hasCode(kerr.UnknownTopicOrPartition)}
}

// move is the reassignment of one partition of a topic.
type move struct {
	topic topicChange
	desired.Move
}

// reassign takes moves that are grouped by their topics.
func (s *session) reassign() operation[move] {
	send := func(moves []move) ([]error, error) {
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		for i, m := range moves {
			if i == 0 || moves[i-1].topic != m.topic {
				req.Topics = append(req.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: m.topic.Name})
			}
			last := &req.Topics[len(req.Topics)-1]
			last.Partitions = append(last.Partitions,
				kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: m.Partition, Replicas: m.Replicas})
		}
		resp, err := request[*kmsg.AlterPartitionAssignmentsResponse](s, s.anyBroker(), req)
		if err != nil {
			return nil, err
		}
		if err := java.ErrorFor(resp.ErrorCode, resp.ErrorMessage); err != nil {
			return slices.Repeat([]error{err}, len(moves)), nil
		}
		results := map[ident.TopicPartition]error{}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				tp := ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}
				results[tp] = java.ErrorFor(p.ErrorCode, p.ErrorMessage)
			}
		}
		return inOrder(moves, func(m move) ident.TopicPartition {
			return ident.TopicPartition{Topic: m.topic.Name, Partition: m.Partition}
		}, results), nil
	}
	return operation[move]{send: send}
}
