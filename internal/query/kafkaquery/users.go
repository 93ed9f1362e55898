package kafkaquery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/kerr"
)

// UserList holds the users that have a SCRAM login or an ACL, sorted by name. Kafka's protocol does not
// reveal other logins, or who is a super user.
type UserList struct {
	Users       []User `json:"users"`
	ACLsEnabled bool   `json:"aclsEnabled"` // If not, every user may do everything.
}

// User is a principal of the type User. The name * stands for all of them.
type User struct {
	Name       string    `json:"name"`
	Mechanisms []string  `json:"mechanisms"` // such as SCRAM-SHA-512
	ACLs       []UserACL `json:"acls"`
}

// UserACL is an ACL without its principal.
type UserACL struct {
	Permission   kmsg.ACLPermissionType      `json:"permissionType"`
	Operation    kmsg.ACLOperation           `json:"operation"`
	ResourceType kmsg.ACLResourceType        `json:"resourceType"`
	Name         string                      `json:"name"`
	PatternType  kmsg.ACLResourcePatternType `json:"patternType"`
	Host         string                      `json:"host"`
}

// String returns a phrase such as "write topic orders-*" or "deny read group billing from 10.0.0.1".
func (a UserACL) String() string {
	text := a.Operation.String() + " " + a.ResourceType.String()
	text = strings.ReplaceAll(strings.ToLower(text), "_", "-")
	if a.Permission == kmsg.ACLPermissionTypeDeny {
		text = "deny " + text
	}
	if a.ResourceType != kmsg.ACLResourceTypeCluster {
		text += " " + a.Name
	}
	if a.PatternType == kmsg.ACLResourcePatternTypePrefixed {
		text += "*"
	}
	if a.Host != "*" {
		text += " from " + a.Host
	}
	return text
}

// Find returns the user with a name. An unknown one has neither mechanisms nor ACLs.
func (l UserList) Find(name string) User {
	for _, u := range l.Users {
		if u.Name == name {
			return u
		}
	}
	return User{Name: name}
}

// ShowsSuperUser reports whether the list proves that caller, for whom it was made, is a super user. The list
// needs Describe on the cluster. If the cluster has ACLs, but none can apply to the caller, only super.users
// can have granted that.
func (l UserList) ShowsSuperUser(caller string) bool {
	hasClusterACL := func(u User) bool {
		return slices.ContainsFunc(u.ACLs, func(a UserACL) bool {
			return a.ResourceType == kmsg.ACLResourceTypeCluster && a.Name == acl.ClusterName
		})
	}
	return len(l.Find(caller).ACLs) == 0 && len(l.Find("*").ACLs) == 0 &&
		slices.ContainsFunc(l.Users, hasClusterACL)
}

// Users is ListUsers at this broker, or else at the first that answers. No broker serves these requests on
// behalf of a user, so the node checks the permission and asks under its own identity.
func (c *Cluster) Users(ctx context.Context) (list UserList, err error) {
	if c.user != nil && !c.user.Authorize(acl.Describe, acl.Cluster, acl.ClusterName) {
		return list, kerr.ClusterAuthorizationFailed
	}
	if self := c.pool.cfg.Self; c.Image().Broker(self) != nil {
		return ListUsers(ctx, c.pool.node.broker(self))
	}
	if err := c.pool.CheckACLs(); err != nil {
		return list, err
	}
	err = kerr.BrokerNotAvailable
	for b := range c.Image().Brokers() {
		if b.Fenced {
			continue
		}
		list, err = ListUsers(ctx, c.pool.node.broker(b.ID))
		if err == nil || IsDenial(err) {
			break
		}
	}
	return list, err
}

// ListUsers asks a broker for the users. That needs Describe on the cluster.
func ListUsers(ctx context.Context, broker kmsg.Requestor) (UserList, error) {
	users := usersByName{}
	if err := users.addLogins(ctx, broker); err != nil {
		return UserList{}, fmt.Errorf("cannot list the logins: %w", err)
	}
	err := users.addACLs(ctx, broker)
	if err != nil && !errors.Is(err, kerr.SecurityDisabled) {
		return UserList{}, fmt.Errorf("cannot list the ACLs: %w", err)
	}
	list := UserList{Users: []User{}, ACLsEnabled: err == nil}
	for _, name := range slices.Sorted(maps.Keys(users)) {
		u := users[name]
		slices.Sort(u.Mechanisms)
		slices.SortFunc(u.ACLs, func(a, b UserACL) int { return cmp.Compare(a.String(), b.String()) })
		list.Users = append(list.Users, *u)
	}
	return list, nil
}

type usersByName map[string]*User

func (m usersByName) getOrAdd(name string) *User {
	if m[name] == nil {
		m[name] = &User{Name: name, Mechanisms: []string{}, ACLs: []UserACL{}}
	}
	return m[name]
}

func (m usersByName) addLogins(ctx context.Context, broker kmsg.Requestor) error {
	// An empty list asks for all users, as a null one does. Apache Kafka 4.4 never answers the null one if the
	// caller lacks the right.
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	req.Users = []kmsg.DescribeUserSCRAMCredentialsRequestUser{}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	names := map[int8]string{1: "SCRAM-SHA-256", 2: "SCRAM-SHA-512"}
	for _, result := range resp.Results {
		for _, credential := range result.CredentialInfos {
			u := m.getOrAdd(result.User)
			u.Mechanisms = append(u.Mechanisms, cmp.Or(names[credential.Mechanism], "UNKNOWN"))
		}
	}
	return kerr.FromWire(resp.ErrorCode)
}

func (m usersByName) addACLs(ctx context.Context, broker kmsg.Requestor) error {
	req := &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			name, isUser := strings.CutPrefix(a.Principal, "User:")
			if !isUser {
				continue
			}
			u := m.getOrAdd(name)
			u.ACLs = append(u.ACLs, UserACL{
				Permission: a.PermissionType, Operation: a.Operation, Host: a.Host,
				ResourceType: r.ResourceType, Name: r.ResourceName, PatternType: r.ResourcePatternType,
			})
		}
	}
	return kerr.FromWire(resp.ErrorCode)
}
