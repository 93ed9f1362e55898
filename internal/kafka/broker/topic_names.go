package broker

import (
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/sharepartition"
	"github.com/kalda/kalda/internal/kafka/txnclient"
)

// The topics that coordinators keep their state in.
const (
	offsetsTopic      = "__consumer_offsets"
	transactionsTopic = txnclient.StateTopic
	shareTopic        = sharepartition.StateTopic
)

// invalidTopicMessage returns Apache's message for an invalid topic name, or "" if the name is valid.
func invalidTopicMessage(name string) string {
	if reason := meta.TopicNameError(name); reason != "" {
		return "Topic name is invalid: " + reason
	}
	return ""
}

var noID meta.UUID

// errorForUnhosted returns the error for a partition, named by its topic's name, that has no replica here.
func (b *Broker) errorForUnhosted(topic string, n int32) kerr.Code {
	if t := b.Image().Topic(topic); t != nil {
		return unhostedError(len(t.Partitions), n)
	}
	return kerr.UnknownTopicOrPartition
}
