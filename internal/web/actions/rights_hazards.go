package actions

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/rights"
)

// RightsChange is a planned change of one user's ACLs.
type RightsChange struct {
	User        string
	Has         []rights.ACL // before the change
	Granted     []rights.Right
	Add, Remove []rights.ACL
}

// PlanRights returns the change that grants some rights and revokes others. What both name is kept.
func PlanRights(user string, has []rights.ACL, grant, revoke rights.Set) RightsChange {
	granted := grant.ACLs()
	isGranted := func(a rights.ACL) bool { return slices.Contains(granted, a) }
	return RightsChange{
		User: user, Has: has, Granted: grant.Rights,
		Add: rights.Grant(has, grant), Remove: slices.DeleteFunc(rights.Revoke(has, revoke), isGranted),
	}
}

// After returns the user's ACLs after the change.
func (c RightsChange) After() []rights.ACL {
	isRemoved := func(a rights.ACL) bool { return slices.Contains(c.Remove, a) }
	return slices.DeleteFunc(slices.Concat(c.Has, c.Add), isRemoved)
}

// Hazards returns a warning for each effect that reaches beyond one team's own topics and groups.
// allowIfNoACL is the value of allow.everyone.if.no.acl.found.
func (c RightsChange) Hazards(allowIfNoACL bool) (warnings []string) {
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	if c.User == acl.Wildcard {
		warn("The user * stands for every user.")
	}
	if trimmed := strings.TrimSpace(c.User); trimmed != c.User && len(c.Add) > 0 {
		warn("The name %q begins or ends with a space, so this is not the user %q.", c.User, trimmed)
	}
	for _, r := range c.Granted {
		if r.Name == acl.Wildcard {
			warn("The right %q covers every name, also those of other teams.", r)
		}
		if r.LooksLikeRegexp() {
			warn("The right %q is a prefix that ends in a dot, and no regular expression.", r)
		}
	}
	for _, a := range c.Remove {
		switch {
		case a.Permission == acl.Deny:
			warn("Without %q, the user's other ACLs may allow that.", a)
		case a.Resource == acl.Cluster:
			warn("Without %q, an administrator or a node may be locked out.", a)
		}
	}
	asNode := rights.Allow(acl.ClusterAction, rights.ParsePattern(acl.Cluster, acl.ClusterName))
	mayBeNode := slices.ContainsFunc(c.Has, func(a rights.ACL) bool {
		a.Host = acl.Wildcard // Nodes are often allowed only from their own addresses.
		return a.Covers(asNode)
	})
	if mayBeNode && len(c.Remove) > 0 {
		warn("This user may act as a node. If the nodes log in with it, they need its rights.")
	}
	if allowIfNoACL {
		warn("allow.everyone.if.no.acl.found is true. So the first ACL on a name locks all other users out, and removing the last one lets everybody in.")
	}
	return warnings
}
