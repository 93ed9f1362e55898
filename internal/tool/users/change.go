package users

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/opt"
)

// portableName matches the names that all clients encode alike in a SCRAM exchange.
var portableName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[\w.@+-]+$`)
})

func (c *command) create(ctx context.Context) error {
	if !portableName().MatchString(c.name) || c.name == "ANONYMOUS" {
		return opt.Errorf("a user's name consists of ASCII letters, digits and . _ - @ +, and is not ANONYMOUS")
	}
	requested, err := requestedRights(c.options)
	if err != nil {
		return err
	}
	grants := toUserACLs(requested.ACLs())
	mechanism := strings.ToUpper(c.options.ValueOr("mechanism", c.caller().DefaultMechanism()))
	if _, known := mechanisms[mechanism]; !known {
		return opt.Errorf("--mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512")
	}
	user := c.before.Find(c.name)
	if len(user.Mechanisms) > 0 {
		return fmt.Errorf("the user %s exists; `kalda users rotate` replaces its password, and `kalda users grant` and `revoke` change its rights", c.name)
	}
	if !c.before.ACLsEnabled {
		grants = nil
	}
	err = c.withClientFile(ctx, mechanism, func() error {
		if err := c.addACLs(ctx, grants); err != nil {
			return fmt.Errorf("cannot add the ACLs: %w", err)
		}
		return c.storePassword(ctx, mechanism)
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(c.Err, "Created the user %s. ACLs: %s.\n", c.name, describeACLs(grants))
	c.warnIfUnrestricted()
	isRequested := func(a kafkaquery.UserACL) bool { return slices.Contains(grants, a) }
	earlier := slices.DeleteFunc(user.ACLs, isRequested)
	if len(earlier) > 0 {
		fmt.Fprintf(c.Err, "Warning: earlier ACLs for this name apply too: %s.\n", describeACLs(earlier))
	}
	if c.before.ACLsEnabled {
		c.warnOfRegexps(requested)
	}
	if c.before.ACLsEnabled && c.options.Has("consume") && !c.options.Has("group") {
		fmt.Fprintln(c.Err, "Warning: without --group, the user cannot join a consumer group or commit offsets.")
	}
	return nil
}

func (c *command) addACLs(ctx context.Context, grants []kafkaquery.UserACL) error {
	if len(grants) == 0 {
		return nil
	}
	req := kmsg.NewPtrCreateACLsRequest()
	for _, g := range grants {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: g.ResourceType, ResourceName: g.Name, ResourcePatternType: g.PatternType,
			Principal: "User:" + c.name, Host: g.Host, Operation: g.Operation, PermissionType: g.Permission,
		})
	}
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	for _, result := range resp.Results {
		if err := java.ErrorFor(result.ErrorCode, result.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}

// rotate replaces the password of every mechanism, so that none still accepts the old one.
func (c *command) rotate(ctx context.Context) error {
	stored := c.before.Find(c.name).Mechanisms
	if len(stored) == 0 {
		return fmt.Errorf("the user %s has no SCRAM login", c.name)
	}
	// The caller's own mechanism changes last, because a new connection may need the old password until then.
	if stored[0] == c.caller().DefaultMechanism() {
		slices.Reverse(stored)
	}
	err := c.withClientFile(ctx, stored[len(stored)-1], func() error { return c.storePassword(ctx, stored...) })
	if err != nil {
		return err
	}
	fmt.Fprintf(c.Err, "Replaced the password of %s. Open connections continue; new ones need the new file.\n", c.name)
	if c.isCaller() {
		fmt.Fprintln(c.Err, "Warning: this is your own login. Replace your profile with the new file.")
	}
	return nil
}

// delete keeps the user's denials. Without them, an open connection could gain what User:* is allowed.
func (c *command) delete(ctx context.Context) error {
	user, err := c.existingUser()
	if err != nil {
		return err
	}
	if c.isCaller() {
		return fmt.Errorf("%s is your own login; delete it as another user", c.name)
	}
	for _, mechanism := range user.Mechanisms {
		deletion := kadm.DeleteSCRAM{User: c.name, Mechanism: mechanisms[mechanism]}
		if err := c.alterLogin(ctx, []kadm.DeleteSCRAM{deletion}, nil); err != nil {
			return fmt.Errorf("cannot delete the login: %w", err)
		}
	}
	if c.before.ACLsEnabled {
		allGrants := kmsg.DeleteACLsRequestFilter{
			Principal: new("User:" + c.name), PermissionType: kmsg.ACLPermissionTypeAllow,
			ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
			Operation: kmsg.ACLOperationAny,
		}
		if err := c.removeACLs(ctx, allGrants); err != nil {
			return fmt.Errorf("the login is gone, but its ACLs remain, so run the command again: %w", err)
		}
	}
	c.awaitUser(ctx, func(u kafkaquery.User) bool {
		return len(u.Mechanisms) == 0 && !slices.ContainsFunc(u.ACLs, isGrant)
	})
	fmt.Fprintf(c.Out, "Deleted the user %s.\n", c.name)
	if denials := slices.DeleteFunc(user.ACLs, isGrant); len(denials) > 0 {
		fmt.Fprintf(c.Err, "Its denials stay until `kalda acls --remove`: %s.\n", describeACLs(denials))
	}
	return nil
}

func isGrant(a kafkaquery.UserACL) bool { return a.Permission == kmsg.ACLPermissionTypeAllow }

func (c *command) removeACLs(ctx context.Context, filters ...kmsg.DeleteACLsRequestFilter) error {
	req := kmsg.NewPtrDeleteACLsRequest()
	req.Filters = filters
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	for _, result := range resp.Results {
		if err := java.ErrorFor(result.ErrorCode, result.ErrorMessage); err != nil {
			return err
		}
		for _, match := range result.MatchingACLs {
			if err := java.ErrorFor(match.ErrorCode, match.ErrorMessage); err != nil {
				return err
			}
		}
	}
	return nil
}
