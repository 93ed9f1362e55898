package authorizer

import (
	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/principal"
)

// PolicyOf returns the policy of a node's settings.
func PolicyOf(c *config.Server) acl.Policy {
	return acl.Policy{SuperUsers: c.SuperUsers(), AllowIfNoACL: c.Bool(setting.AllowEveryoneIfNoACLFound)}
}

// IsNodeUser reports whether nodes with these settings and ACLs let a user act as a node, from any host.
func IsNodeUser(c *config.Server, acls *acl.Index, name string) bool {
	request := &acl.Request{
		Principal: principal.User(name), Operation: acl.ClusterAction, Resource: acl.Cluster, Name: acl.ClusterName,
	}
	policy := PolicyOf(c)
	return !c.HasAuthorizer() || policy.Decide(acls, request).Allowed()
}
