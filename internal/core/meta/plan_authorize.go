package meta

import (
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/kerr"
)

// Permissions tells what a client may do. The planner consults it between its other checks, in Apache's
// order, so that no error reveals a topic to a client that may not see it.
type Permissions interface {
	// AuthorizeForAPI returns the error, if any, for doing the request's operation on a resource.
	AuthorizeForAPI(resource acl.ResourceType, name string) kerr.Code
	// Allows reports whether the client may do some other operation.
	Allows(op acl.Operation, resource acl.ResourceType, name string) bool
}

// ACLResource returns the resource whose ACLs guard a configuration.
func (r ConfigResource) ACLResource() (acl.ResourceType, string) {
	switch r.Kind {
	case ConfigTopic:
		return acl.Topic, r.Name
	case ConfigGroup:
		return acl.Group, r.Name
	default:
		return acl.Cluster, acl.ClusterName
	}
}

func (p *Planner) authorize(resource acl.ResourceType, name string) Failure {
	if p.Client == nil {
		return Failure{}
	}
	code := p.Client.AuthorizeForAPI(resource, name)
	return Failure{code, acl.DenialMessage(code)}
}

func (p *Planner) allowedOnCluster(op acl.Operation) bool {
	return p.Client == nil || p.Client.Allows(op, acl.Cluster, acl.ClusterName)
}

func (p *Planner) mayCreate(topic string) bool {
	return p.allowedOnCluster(acl.Create) || p.authorize(acl.Topic, topic).OK()
}

// authorizeDeletion reports whether planning may continue, and otherwise sets the error in r. t is nil if the
// topic does not exist. Only a client that may describe a topic learns that it is missing, or which name
// belongs to its id.
func (p *Planner) authorizeDeletion(t *Topic, r *TopicResult) bool {
	byID, name := r.Name == "", r.Name
	isReserved := t != nil && isMirrorLog(t.Name) && !p.mayChangeMirrors()
	if p.allowedOnCluster(acl.Delete) && !isReserved || byID && t == nil {
		return true
	}
	if byID {
		name = t.Name
	}
	visible := p.Client.Allows(acl.Describe, acl.Topic, name)
	if visible && t == nil {
		return true // The client may learn that the topic is missing.
	}
	usesHiddenName := !visible && !byID
	if p.authorize(acl.Topic, name).OK() && !usesHiddenName {
		return true
	}
	r.Failure = Failure{kerr.TopicAuthorizationFailed, acl.DenialMessage(kerr.TopicAuthorizationFailed)}
	if visible {
		r.Name = name
	}
	return false
}
