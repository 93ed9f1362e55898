package broker

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// CheckSchemasTopic returns why _schemas, if it exists, cannot hold a schema registry.
func (b *Broker) CheckSchemasTopic() error {
	img := b.Image()
	topic := img.Topic(schemalog.Topic)
	if topic == nil {
		return nil
	}
	if n := len(topic.Partitions); n != 1 {
		return fmt.Errorf("_schemas has %d partitions, but a schema registry needs exactly 1", n)
	}
	cfg, _ := b.cfg.Node.Topic(img.Config(meta.ConfigTopic, topic.Name), b.settings.Dynamic(img))
	if cfg.CleanupDelete {
		return errors.New("retention can delete the schemas in _schemas; set its cleanup.policy to compact")
	}
	return nil
}

// schemasInUse returns _schemas if this broker's schema registry uses it, and else nil.
func (b *Broker) schemasInUse() *meta.Topic {
	if b.cfg.Node.SchemaRegistryListener == "" || b.CheckSchemasTopic() != nil {
		return nil
	}
	return b.Image().Topic(schemalog.Topic)
}

// refuseSchemasChange gives the reason only to a client that may know of the topic.
func (b *Broker) refuseSchemasChange(r *wire.Request) (code int16, message *string) {
	if !b.permissions(r).Authorize(acl.Describe, acl.Topic, schemalog.Topic) {
		return int16(kerr.TopicAuthorizationFailed), nil
	}
	return int16(kerr.InvalidRequest), new("The schema registry keeps all schemas in this topic's only partition. To go on anyway, first set its cleanup.policy to delete.")
}

// serveDeleteTopics forwards the request, but without the topic that this broker's schema registry uses.
func (b *Broker) serveDeleteTopics(r *wire.Request, req *kmsg.DeleteTopicsRequest) {
	if !b.admitForwarding(r, req) {
		return
	}
	var refusal *kmsg.DeleteTopicsResponseTopic
	if topic := b.schemasInUse(); topic != nil {
		refuse := func(t kmsg.DeleteTopicsRequestTopic) bool {
			matches := t.TopicID == topic.ID
			if t.Topic != nil {
				matches = *t.Topic == topic.Name
			}
			if matches {
				refusal = &kmsg.DeleteTopicsResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
				refusal.ErrorCode, refusal.ErrorMessage = b.refuseSchemasChange(r)
			}
			return matches
		}
		req.Topics = slices.DeleteFunc(req.Topics, refuse)
		req.TopicNames = slices.DeleteFunc(req.TopicNames, func(name string) bool {
			return refuse(kmsg.DeleteTopicsRequestTopic{Topic: &name})
		})
	}
	b.cfg.Forward.Forward(req, authorizer.OriginOf(r), func(resp kmsg.Response) {
		if deleted, ok := resp.(*kmsg.DeleteTopicsResponse); ok && refusal != nil {
			deleted.Topics = append(deleted.Topics, *refusal)
		}
		r.Reply(resp)
	})
}
