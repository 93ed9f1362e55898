package kubernetes

import (
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/rollout"
	"github.com/kalda/kalda/internal/tool/kclient"
)

const minISRKey = "min.insync.replicas"

// storeMinISR makes the cluster's stored default follow the values.
func (a *kafkaAdmin) storeMinISR(ctx context.Context, change rollout.MinISR) error {
	client, err := kclient.ConnectAdmin(a.env, a.settings["bootstrap.servers"], a.settings)
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	configs, err := admin.DescribeBrokerConfigs(ctx)
	if err != nil {
		return err
	}
	stored, err := minISRFrom(configs, kmsg.ConfigSourceDynamicDefaultBrokerConfig)
	if err != nil || stored == 0 || !change.Replaces(stored) {
		return err
	}
	topics, err := admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return err
	}
	for name, topic := range topics {
		if !change.Exempts(stored, topic.Partitions.NumReplicas()) {
			continue
		}
		if err := a.exemptTopic(ctx, admin, name, stored); err != nil {
			return fmt.Errorf("topic %s: %w", name, err)
		}
	}
	fmt.Fprintf(a.env.Out, "Changing the cluster's %s from %d to %d.\n", minISRKey, stored, change.New)
	return alterError(admin.AlterBrokerConfigs(ctx, setMinISR(change.New)))
}

// exemptTopic gives a topic its own minimum, unless it has one.
func (a *kafkaAdmin) exemptTopic(ctx context.Context, admin *kadm.Client, topic string, minimum int) error {
	configs, err := admin.DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return err
	}
	own, err := minISRFrom(configs, kmsg.ConfigSourceDynamicTopicConfig)
	if err != nil || own != 0 {
		return err
	}
	fmt.Fprintf(a.env.Out, "The topic %s has too few replicas, and keeps %s=%d.\n", topic, minISRKey, minimum)
	return alterError(admin.AlterTopicConfigs(ctx, setMinISR(minimum), topic))
}

// minISRFrom returns 0 if that source does not set the key.
func minISRFrom(resources kadm.ResourceConfigs, source kmsg.ConfigSource) (int, error) {
	for _, resource := range resources {
		if resource.Err != nil {
			return 0, resource.Err
		}
		for _, c := range resource.Configs {
			if c.Key == minISRKey && c.Source == source {
				return strconv.Atoi(c.MaybeValue())
			}
		}
	}
	return 0, nil
}

func setMinISR(minimum int) []kadm.AlterConfig {
	return []kadm.AlterConfig{{Op: kadm.SetConfig, Name: minISRKey, Value: new(strconv.Itoa(minimum))}}
}

func alterError(responses kadm.AlterConfigsResponses, err error) error {
	for _, r := range responses {
		if r.Err != nil {
			return fmt.Errorf("%w %s", r.Err, r.ErrMessage)
		}
	}
	return err
}
