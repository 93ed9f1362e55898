package broker

import (
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/broker/sharepartition"
	"github.com/kalda/kalda/internal/kafka/coordinator/txnclient"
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

// noTopicID is the zero topic id, which a request carries when it identifies the topic by name.
var noTopicID meta.UUID

// errorForUnhosted returns the error for a partition that has no replica here.
func (b *Broker) errorForUnhosted(topic string, n int32) kerr.Code {
	if t := b.Image().Topic(topic); t != nil {
		return serving.UnhostedError(len(t.Partitions), n)
	}
	return kerr.UnknownTopicOrPartition
}

// partitionCount returns the number of a topic's partitions, or 0 if the topic does not exist.
func partitionCount(img *meta.Image, topic string) int32 {
	if t := img.Topic(topic); t != nil {
		return int32(len(t.Partitions))
	}
	return 0
}
