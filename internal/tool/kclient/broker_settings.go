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
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(id)), ConfigNames: keys,
	}}
	resp, err := req.RequestWith(ctx, client.Broker(int(id)))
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
