package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/controller/controllerapi"
	"github.com/kalda/kalda/internal/kafka/wire"
	"github.com/kalda/kalda/internal/security/onbehalf"
)

// maxDelegationBytes bounds the user's name and address, which the connection keeps.
const maxDelegationBytes = 4 << 10

// acceptDelegation lets a node's connection act for the user that its ApiVersions request names, if any.
//
// The sender gains no permission, because its own ACLs continue to apply. It needs CLUSTER_ACTION all the
// same, since it can spend the user's quota and put the user's name into the log of denials.
func (b *Broker) acceptDelegation(r *wire.Request, request, response *kmsg.Tags) {
	field, found := tags.Lookup(request, tags.OnBehalfOf)
	if !found || len(field) > maxDelegationBytes {
		return
	}
	user, valid := onbehalf.DecodeClient(field)
	isNode := b.permissions(r).Allows(acl.ClusterAction, acl.Cluster, acl.ClusterName)
	if valid && isNode && r.Conn.Delegate(user) {
		response.Set(tags.OnBehalfOf, field)
	}
}

// admitForwarding refuses a request for a user that the sender could not make for itself, and then returns
// false. The controller sees only the user. Of all configs, only those of topics can be changed for a user.
func (b *Broker) admitForwarding(r *wire.Request, req kmsg.Request) bool {
	if r.Conn.OnBehalfOf() == nil {
		return true
	}
	sender, allowed := b.permissions(r).Sender(), true
	denial := kerr.TopicAuthorizationFailed
	switch req := req.(type) {
	case *kmsg.CreateTopicsRequest:
		mayCreateAny := sender.Allows(acl.Create, acl.Cluster, acl.ClusterName)
		for _, t := range req.Topics {
			allowed = allowed && (mayCreateAny || sender.Authorize(acl.Create, acl.Topic, t.Topic))
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		for _, resource := range req.Resources {
			isTopic := resource.ResourceType == kmsg.ConfigResourceTypeTopic
			allowed = allowed && isTopic && sender.Authorize(acl.AlterConfigs, acl.Topic, resource.ResourceName)
		}
	case *kmsg.CreatePartitionsRequest:
		for _, t := range req.Topics {
			allowed = allowed && sender.Authorize(acl.Alter, acl.Topic, t.Topic)
		}
	case *kmsg.DeleteTopicsRequest:
		allowed = b.mayDeleteAll(sender, req)
	case *kmsg.CreateACLsRequest, *kmsg.DeleteACLsRequest:
		allowed = sender.Authorize(acl.Alter, acl.Cluster, acl.ClusterName)
		denial = kerr.ClusterAuthorizationFailed
	default:
		allowed = false
	}
	if !allowed {
		const message = "The node that acts for the user may not make this request."
		r.Reply(controllerapi.Refuse(req, denial, message))
	}
	return allowed
}

// mayDeleteAll reports whether a sender may delete every topic of a request. An unknown id cannot be checked.
func (b *Broker) mayDeleteAll(sender authorizer.Session, req *kmsg.DeleteTopicsRequest) bool {
	names := slices.Clone(req.TopicNames)
	for _, t := range req.Topics {
		byID := b.Image().TopicByID(t.TopicID)
		switch hasID := t.TopicID != [16]byte{}; {
		case t.Topic != nil && !hasID:
			names = append(names, *t.Topic)
		case t.Topic == nil && byID != nil:
			names = append(names, byID.Name)
		default:
			return false
		}
	}
	isDenied := func(name string) bool { return !sender.Authorize(acl.Delete, acl.Topic, name) }
	return !slices.ContainsFunc(names, isDenied)
}
