package actions

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// Change sets one key of a topic.
type Change struct {
	Key   string
	Value *string // nil returns to the brokers' default
}

func (c Change) String() string {
	if c.Value == nil {
		return c.Key + "=(default)"
	}
	return c.Key + "=" + *c.Value
}

// NewTopic describes a topic to create.
type NewTopic struct {
	Name       string
	Partitions int32 // -1 for the default
	Factor     int16 // -1 for the default
	Settings   []Change
}

// CreateTopic creates a topic. controller is nil unless in ZooKeeper mode, where no other broker can do that.
func CreateTopic(
	ctx context.Context, c *kafkaquery.Cluster, controller func() meta.NodeID, t NewTopic,
) error {
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: t.Name, NumPartitions: t.Partitions, ReplicationFactor: t.Factor,
	}
	for _, s := range t.Settings {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: s.Key, Value: s.Value})
	}
	req := &kmsg.CreateTopicsRequest{TimeoutMillis: brokerTimeoutMs}
	req.Topics = append(req.Topics, topic)
	resp, err := writeToController(ctx, c, controller, req)
	if err != nil {
		return err
	}
	answers := resp.(*kmsg.CreateTopicsResponse).Topics
	if len(answers) != 1 {
		return errNoAnswer
	}
	return resultOf(answers[0].ErrorCode, answers[0].ErrorMessage)
}

// ChangeSettings changes some keys of a topic, and leaves the others as they are.
func ChangeSettings(ctx context.Context, c *kafkaquery.Cluster, topic string, changes []Change) error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
	}
	for _, change := range changes {
		entry := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: change.Key, Value: change.Value}
		if change.Value == nil {
			entry.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, entry)
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, resource)
	resp, err := c.WriteToAny(ctx, req)
	if err != nil {
		return err
	}
	answers := resp.(*kmsg.IncrementalAlterConfigsResponse).Resources
	if len(answers) != 1 {
		return errNoAnswer
	}
	return resultOf(answers[0].ErrorCode, answers[0].ErrorMessage)
}

// AddPartitions raises the number of a topic's partitions to total. controller is as for CreateTopic.
func AddPartitions(
	ctx context.Context, c *kafkaquery.Cluster, controller func() meta.NodeID, topic string, total int32,
) error {
	req := &kmsg.CreatePartitionsRequest{TimeoutMillis: brokerTimeoutMs}
	req.Topics = append(req.Topics, kmsg.CreatePartitionsRequestTopic{Topic: topic, Count: total})
	resp, err := writeToController(ctx, c, controller, req)
	if err != nil {
		return explainOldBroker(err)
	}
	answers := resp.(*kmsg.CreatePartitionsResponse).Topics
	if len(answers) != 1 {
		return errNoAnswer
	}
	return resultOf(answers[0].ErrorCode, answers[0].ErrorMessage)
}

// DeleteTopic deletes a topic by its id, so that a newer one with the same name is safe. controller is as
// for CreateTopic.
func DeleteTopic(
	ctx context.Context, c *kafkaquery.Cluster, controller func() meta.NodeID, t *meta.Topic,
) error {
	req := &kmsg.DeleteTopicsRequest{TimeoutMillis: brokerTimeoutMs}
	req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{TopicID: t.ID})
	resp, err := writeToController(ctx, c, controller, req)
	if err != nil {
		return explainOldBroker(err)
	}
	answers := resp.(*kmsg.DeleteTopicsResponse).Topics
	if len(answers) != 1 {
		return errNoAnswer
	}
	return resultOf(answers[0].ErrorCode, answers[0].ErrorMessage)
}

// writeToController lets any broker forward a request, unless controller names the broker that must get it.
func writeToController(
	ctx context.Context, c *kafkaquery.Cluster, controller func() meta.NodeID, req kmsg.Request,
) (kmsg.Response, error) {
	if controller != nil {
		return c.Write(ctx, controller(), req)
	}
	return c.WriteToAny(ctx, req)
}
