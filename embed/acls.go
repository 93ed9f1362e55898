package embed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
)

// Allow gives a [User], or "*" for every user, ACLs on a Kafka cluster. It turns the authorizer on, so that
// whatever is not allowed is refused, except to the users in the setting super.users.
//
// The resource is "topic:NAME", "group:NAME", "transactional-id:NAME" or "cluster". A name that ends with "*"
// is a prefix. The operations are Kafka's, such as "Read", "Write", "Describe" and "All".
//
// Kafka stores ACLs, so they stay in the data of [Dir].
func Allow(user, resource string, operations ...string) Option {
	g := grant{user, resource, slices.Clone(operations)}
	return func(o *options) { o.grants = append(o.grants, g) }
}

type grant struct {
	user, resource string
	operations     []string
}

var resourceTypes = map[string]acl.ResourceType{
	"topic": acl.Topic, "group": acl.Group, "transactional-id": acl.TransactionalID,
}

// parseGrants turns the arguments of Allow into o.acls.
func (o *options) parseGrants() error {
	for _, g := range o.grants {
		if err := o.parseGrant(g); err != nil {
			return fmt.Errorf("the ACL of %q on %q: %w", g.user, g.resource, err)
		}
	}
	return nil
}

func (o *options) parseGrant(g grant) error {
	isEveryUser := g.user == "*" && len(o.users) > 0
	if !isEveryUser && o.userIndex(g.user) < 0 {
		return errors.New("no option User names that user")
	}
	pattern, err := parsePattern(g.resource)
	if err != nil {
		return err
	}
	if len(g.operations) == 0 {
		return errors.New("it names no operation")
	}
	for _, name := range g.operations {
		parsed, _ := kmsg.ParseACLOperation(name) // An unknown name gives an operation that no resource has.
		operation, known := acl.Operation(parsed), pattern.Resource.Operations()
		if parsed != kmsg.ACLOperationAll && !slices.Contains(known, operation) {
			return fmt.Errorf("%q is neither All nor one of the resource's operations %v", name, known)
		}
		entry := acl.Entry{Principal: "User:" + g.user, Host: "*", Operation: operation, Permission: acl.Allow}
		o.acls = append(o.acls, acl.Binding{Pattern: pattern, Entry: entry})
	}
	return nil
}

func parsePattern(resource string) (acl.Pattern, error) {
	if resource == "cluster" {
		return acl.Pattern{Resource: acl.Cluster, Type: acl.Literal, Name: acl.ClusterName}, nil
	}
	typeName, name, _ := strings.Cut(resource, ":")
	resourceType, known := resourceTypes[typeName]
	if !known || name == "" {
		return acl.Pattern{}, errors.New("a resource is topic:NAME, group:NAME, transactional-id:NAME or cluster")
	}
	if prefix, isPrefix := strings.CutSuffix(name, "*"); isPrefix && prefix != "" {
		return acl.Pattern{Resource: resourceType, Type: acl.Prefixed, Name: prefix}, nil
	}
	return acl.Pattern{Resource: resourceType, Type: acl.Literal, Name: name}, nil
}

// kafkaAuthorization returns the settings for the option Allow. They include the caller's super.users.
func (c *Cluster) kafkaAuthorization() []string {
	if len(c.users) == 0 {
		return nil
	}
	superUsers := "super.users=" + strings.TrimSuffix("User:"+nodeUser+";"+c.setting("super.users"), ";")
	switch {
	case len(c.acls) == 0:
		return []string{superUsers}
	case c.folder.ZooKeeper != "":
		return []string{superUsers, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer"}
	}
	return []string{superUsers, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
}

func (c *Cluster) createACLs(ctx context.Context) error {
	for _, b := range c.acls {
		req := kmsg.NewPtrCreateACLsRequest()
		req.Creations = []kmsg.CreateACLsRequestCreation{{
			ResourceType: kmsg.ACLResourceType(b.Resource), ResourceName: b.Name,
			ResourcePatternType: kmsg.ACLResourcePatternType(b.Type), Principal: b.Principal, Host: b.Host,
			Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionTypeAllow,
		}}
		err := c.changeMetadata(ctx, req, func(img *meta.Image) bool { return img.ACLIndex().Contains(b) })
		if err != nil {
			return fmt.Errorf("creating the ACL of %q on %q: %w", b.Principal, b.Name, err)
		}
	}
	return nil
}
