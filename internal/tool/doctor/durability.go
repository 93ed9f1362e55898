package doctor

import (
	"context"
	"fmt"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config/setting"
)

// checkDurability reports the brokers that do not sync, if others have kalda.durability=sync.
func (x *examination) checkDurability(ctx context.Context, cl *kgo.Client, brokers kadm.BrokerDetails) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	durability, flushInterval := setting.KaldaDurability.Name(), "log.flush.interval.messages"
	configs := make([]map[string]string, len(brokers))
	var requests sync.WaitGroup
	for i, b := range brokers {
		requests.Go(func() { configs[i] = describeBroker(ctx, cl, int(b.NodeID), durability, flushInterval) })
	}
	requests.Wait()
	var unsynced, unknown []string
	anySynced := false
	for i, c := range configs {
		switch name := fmt.Sprintf("broker %d", brokers[i].NodeID); {
		case c == nil:
			unknown = append(unknown, name)
		case c[durability] == "sync":
			anySynced = true
		case c[durability] == "" && c[flushInterval] == "1": // Apache's brokers have only this setting.
		default:
			unsynced = append(unsynced, name)
		}
	}
	if len(unknown) > 0 && len(brokers) > 1 {
		x.addFinding(Info, "replication", abbreviateList(unknown), "cannot read kalda.durability to compare it between the brokers",
			"Check that these brokers answer, and that this client has DescribeConfigs on the cluster.")
	}
	if anySynced && len(unsynced) > 0 {
		x.addFinding(Warning, "replication", abbreviateList(unsynced),
			"only other brokers have kalda.durability=sync, so a power loss can lose acknowledged records",
			"Set it on these brokers too, and restart them. On Apache's brokers, set log.flush.interval.messages=1.")
	}
}

// describeBroker returns some of a broker's settings, or nil if it does not answer or denies access.
func describeBroker(ctx context.Context, cl *kgo.Client, id int, keys ...string) map[string]string {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(id), ConfigNames: keys},
	}
	resp, err := req.RequestWith(ctx, cl.Broker(id))
	if err != nil || len(resp.Resources) != 1 || resp.Resources[0].ErrorCode != 0 {
		return nil
	}
	values := map[string]string{}
	for _, c := range resp.Resources[0].Configs {
		if c.Value != nil {
			values[c.Name] = *c.Value
		}
	}
	return values
}
