package apply

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/desired"
	"github.com/kalda/kalda/internal/tool/java"
)

// readTopics reads the partitions of the named topics.
func (o *observer) readTopics(names []string) error {
	for batch := range slices.Chunk(names, maxBatchItems) {
		topics := make([]kmsg.MetadataRequestTopic, len(batch))
		for i := range batch {
			topics[i].Topic = &batch[i]
		}
		if err := o.readMetadata(topics); err != nil {
			return err
		}
	}
	return nil
}

// readMetadata reads every topic that the caller may see, if topics is nil.
func (o *observer) readMetadata(topics []kmsg.MetadataRequestTopic) error {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics, req.AllowAutoTopicCreation, req.IncludeTopicAuthorizedOperations = topics, false, topics != nil
	resp, err := request[*kmsg.MetadataResponse](o.session, o.broker, req)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}
		if exists, err := o.noteResult(*t.Topic, java.ErrorFor(t.ErrorCode, nil), "describe"); !exists {
			if err != nil {
				return err
			}
			continue
		}
		live := &desired.LiveTopic{
			Partitions: make([]desired.Partition, len(t.Partitions)),
			Allowed:    desired.Operations(t.AuthorizedOperations),
		}
		for _, p := range t.Partitions {
			if p.Partition < 0 || int(p.Partition) >= len(live.Partitions) {
				return fmt.Errorf("broker %d shows only some partitions of %s", o.broker.ID, *t.Topic)
			}
			live.Partitions[p.Partition] = desired.Partition{Replicas: p.Replicas, InSync: p.ISR, Leader: p.Leader}
		}
		o.cluster.Topics[*t.Topic] = live
	}
	return nil
}

// noteResult takes a broker's result for one topic, in a request that needs a right. It reports whether the
// response describes the topic.
func (o *observer) noteResult(topic string, result error, right string) (isDescribed bool, _ error) {
	switch {
	case result == nil:
		return true, nil
	case isDenial(result):
		o.hidden[topic] = right
	case !java.HasCode(result, kerr.UnknownTopicOrPartition):
		return false, fmt.Errorf("cannot describe the topic %s: %w", topic, result)
	}
	delete(o.cluster.Topics, topic)
	return false, nil
}

// readMoves replaces the replicas of the topics' moving partitions by their targets. Metadata lists the old
// and the new replicas together. It is read again after the list of moves, in case a move has just ended.
func (o *observer) readMoves(names []string) error {
	if len(names) == 0 {
		return nil
	}
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	resp, err := request[*kmsg.ListPartitionReassignmentsResponse](o.session, o.anyBroker(), req)
	if err != nil {
		return err
	}
	switch err := java.ErrorFor(resp.ErrorCode, resp.ErrorMessage); {
	case isDenial(err):
		o.cluster.HidesMoves = true
		return nil
	case err != nil:
		return fmt.Errorf("cannot list the reassignments: %w", err)
	}
	if err := o.readTopics(names); err != nil {
		return err
	}
	for _, t := range resp.Topics {
		live := o.cluster.Topics[t.Topic]
		for _, p := range t.Partitions {
			if live == nil || p.Partition < 0 || int(p.Partition) >= len(live.Partitions) {
				continue
			}
			isLeaving := func(id int32) bool { return slices.Contains(p.RemovingReplicas, id) }
			live.Partitions[p.Partition].Replicas = slices.DeleteFunc(p.Replicas, isLeaving)
			live.Partitions[p.Partition].IsMoving = true
			live.Partitions[p.Partition].Leaving = p.RemovingReplicas
		}
	}
	return nil
}

// readSettings reads the settings of those of the named topics that exist.
func (o *observer) readSettings(names []string) error {
	names = where(names, func(name string) bool { return o.cluster.Topics[name] != nil })
	for batch := range slices.Chunk(names, maxBatchItems) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		req.IncludeSynonyms = true
		for _, name := range batch {
			req.Resources = append(req.Resources,
				kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
		}
		resp, err := request[*kmsg.DescribeConfigsResponse](o.session, o.broker, req)
		if err != nil {
			return err
		}
		if len(resp.Resources) != len(batch) {
			return fmt.Errorf("broker %d described %d of %d topics", o.broker.ID, len(resp.Resources), len(batch))
		}
		for _, r := range resp.Resources {
			_, err := o.noteResult(r.ResourceName, java.ErrorFor(r.ErrorCode, r.ErrorMessage), "describe-configs")
			if err != nil {
				return err
			}
			if live := o.cluster.Topics[r.ResourceName]; live != nil {
				live.Settings = settingsOf(r.Configs)
			}
		}
	}
	return nil
}

func settingsOf(entries []kmsg.DescribeConfigsResponseResourceConfig) map[string]desired.Setting {
	settings := map[string]desired.Setting{}
	for _, e := range entries {
		s := desired.Setting{
			IsOwn: e.Source == kmsg.ConfigSourceDynamicTopicConfig, IsSecret: e.IsSensitive || e.Value == nil,
		}
		if !s.IsOwn && !desired.IsGuarded(e.Name) {
			continue
		}
		key := config.TopicKey(e.Name)
		switch {
		case s.IsSecret:
		case key != nil:
			s.Value = key.Canonical(*e.Value)
		default:
			s.Value = *e.Value
		}
		if s.IsOwn && key != nil {
			s.Inherited = inheritedValue(key, e.ConfigSynonyms)
		}
		settings[e.Name] = s
	}
	return settings
}

// inheritedValue returns the value that a topic would have without its own, or nil if the synonyms do not
// show it. They are empty for retention.ms on a broker that sets only log.retention.hours.
func inheritedValue(
	key *config.Key, synonyms []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym,
) *string {
	if len(key.Synonyms) == 0 && key.Check(key.Default) == nil && !key.Internal {
		return &key.Default // No setting of the brokers changes it.
	}
	for _, known := range key.Synonyms { // by precedence
		for _, s := range synonyms {
			if s.Name != known.Name || s.Source == kmsg.ConfigSourceDynamicTopicConfig || s.Value == nil {
				continue
			}
			if n, err := strconv.ParseInt(*s.Value, 10, 32); err == nil && n > 0 {
				return new(strconv.FormatInt(n*known.Factor, 10))
			}
			return new(key.Canonical(*s.Value))
		}
	}
	return nil
}
