package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// serveCreatePartitions forwards the request without the topics that it would harm for good. A second
// partition would stop the schema registry, and a mirror with more partitions than its source would have its
// keys in the wrong ones.
func (b *Broker) serveCreatePartitions(r *wire.Request, req *kmsg.CreatePartitionsRequest) {
	if !b.admitForwarding(r, req) {
		return
	}
	var refusals []kmsg.CreatePartitionsResponseTopic
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.CreatePartitionsRequestTopic) bool {
		refusal := kmsg.CreatePartitionsResponseTopic{Topic: t.Topic}
		switch setting := b.Image().Mirror(t.Topic); {
		case t.Topic == schemalog.Topic && b.schemasInUse() != nil:
			refusal.ErrorCode, refusal.ErrorMessage = b.refuseSchemasChange(r)
		case setting == tags.GetExpectedMirror(&t.UnknownTags):
			return false
		case !b.permissions(r).Authorize(acl.Describe, acl.Topic, t.Topic):
			refusal.ErrorCode = int16(kerr.TopicAuthorizationFailed)
		default:
			refusal.ErrorCode, refusal.ErrorMessage = int16(kerr.PolicyViolation), new(setting.Explain(t.Topic))
		}
		refusals = append(refusals, refusal)
		return true
	})
	b.cfg.Forward.Forward(req, authorizer.OriginOf(r), func(resp kmsg.Response) {
		if created, ok := resp.(*kmsg.CreatePartitionsResponse); ok {
			created.Topics = append(created.Topics, refusals...)
		}
		r.Reply(resp)
	})
}
