package kclient

import (
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/tool/java"
)

// BrokerSettings returns a broker's values of some keys, without those that it lacks or hides. That needs
// DescribeConfigs on the cluster.
func BrokerSettings(
	ctx context.Context, client *kgo.Client, id int32, keys ...string,
) (map[string]string, error) {
	return describeBroker(ctx, client.Broker(int(id)), strconv.Itoa(int(id)), keys)
}

// StoredBrokerDefaults is BrokerSettings for the defaults of all brokers, as one broker knows them.
func StoredBrokerDefaults(
	ctx context.Context, client *kgo.Client, id int32, keys ...string,
) (map[string]string, error) {
	return describeBroker(ctx, client.Broker(int(id)), "", keys)
}

func describeBroker(
	ctx context.Context, broker kmsg.Requestor, name string, keys []string,
) (map[string]string, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: name, ConfigNames: keys,
	}}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	settings := map[string]string{}
	for _, resource := range resp.Resources {
		if err := java.ErrorFor(resource.ErrorCode, resource.ErrorMessage); err != nil {
			return nil, err
		}
		for _, entry := range resource.Configs {
			if entry.Value != nil {
				settings[entry.Name] = *entry.Value
			}
		}
	}
	return settings, nil
}
