package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// serveCreateTopics forwards the request to the controller. The reply comes once the topics' records are
// committed and visible on this node, or when the request times out. Since version 5 it shows each topic's
// effective configs, with this broker's defaults in place of the controller's.
func (b *Broker) serveCreateTopics(r *wire.Request, req *kmsg.CreateTopicsRequest) {
	if !b.admitForwarding(r, req) {
		return
	}
	b.cfg.Forward.Forward(req, authorizer.OriginOf(r), func(resp kmsg.Response) {
		if created, ok := resp.(*kmsg.CreateTopicsResponse); ok && r.Version >= 5 {
			b.fillCreatedConfigs(req, created)
		}
		r.Reply(resp)
	})
}

func (b *Broker) fillCreatedConfigs(req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) {
	overrides := make(map[string]map[string]string, len(req.Topics))
	for i := range req.Topics {
		set := map[string]string{}
		for _, c := range req.Topics[i].Configs {
			if c.Value != nil {
				set[c.Name] = *c.Value
			}
		}
		overrides[req.Topics[i].Topic] = set
	}
	dyn := b.settings.Dynamic(b.Image())
	for i := range resp.Topics {
		t := &resp.Topics[i]
		if t.ErrorCode != 0 || t.ConfigErrorCode != 0 {
			continue
		}
		t.Configs = CreatedTopicConfigs(b.cfg.Node.DescribeTopic(overrides[t.Topic], dyn), overrides[t.Topic])
	}
}

// CreatedTopicConfigs converts a topic's effective configuration for a CreateTopics response. Unlike
// DescribeConfigs, it shows the overrides as the request spelled them.
func CreatedTopicConfigs(
	entries []config.Entry, overrides map[string]string,
) (configs []kmsg.CreateTopicsResponseTopicConfig) {
	for _, e := range entries {
		if value, set := overrides[e.Key.Name]; set && e.Value != nil {
			e.Value = &value
		}
		configs = append(configs, kmsg.CreateTopicsResponseTopicConfig{
			Name: e.Key.Name, Value: e.Value, ReadOnly: e.ReadOnly,
			Source: int8(e.Source), IsSensitive: e.Key.Sensitive(),
		})
	}
	return configs
}
