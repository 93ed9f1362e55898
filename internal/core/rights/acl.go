package rights

import (
	"cmp"
	"strings"

	"github.com/kalda/kalda/internal/core/acl"
)

// ACL is one of a user's ACLs: a binding without its principal.
type ACL struct {
	acl.Pattern
	Host       string // an address, a CIDR block or the wildcard
	Operation  acl.Operation
	Permission acl.Permission
}

// Allow returns the ACL that allows an operation from every host.
func Allow(operation acl.Operation, on acl.Pattern) ACL {
	return ACL{Pattern: on, Host: acl.Wildcard, Operation: operation, Permission: acl.Allow}
}

const userPrefix = "User:"

// Binding returns the ACL as a binding for the user with this name.
func (a ACL) Binding(user string) acl.Binding {
	return acl.Binding{
		Pattern:   a.Pattern,
		Principal: userPrefix + user, Host: a.Host, Operation: a.Operation, Permission: a.Permission,
	}
}

// FromBinding splits a binding into its user's name and the rest. isUser is false for other types of
// principal.
func FromBinding(b acl.Binding) (user string, a ACL, isUser bool) {
	user, isUser = strings.CutPrefix(b.Principal, userPrefix)
	return user, ACL{Pattern: b.Pattern, Host: b.Host, Operation: b.Operation, Permission: b.Permission}, isUser
}

// String returns a phrase such as "write topic orders-*" or "deny read group billing from 10.0.0.1".
func (a ACL) String() string {
	text := Word(a.Operation.String()) + " " + Word(a.Resource.String())
	if a.Permission == acl.Deny {
		text = "deny " + text
	}
	if a.Resource != acl.Cluster {
		text += " " + PatternText(a.Pattern)
	}
	if a.Host != acl.Wildcard {
		text += " from " + a.Host
	}
	return text
}

// Word turns a name of the protocol, such as DESCRIBE_CONFIGS, into the form that users read and write.
func Word(name string) string { return strings.ReplaceAll(strings.ToLower(name), "_", "-") }

// Compare orders ACLs by their resources first.
func Compare(a, b ACL) int {
	return cmp.Or(
		cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Type, b.Type),
		cmp.Compare(a.Permission, b.Permission), cmp.Compare(a.Host, b.Host),
		cmp.Compare(a.Operation, b.Operation),
	)
}

// ParsePattern reads a name, a prefix with a final *, or the wildcard.
func ParsePattern(resource acl.ResourceType, text string) acl.Pattern {
	if prefix, isPrefix := strings.CutSuffix(text, "*"); isPrefix && prefix != "" {
		return acl.Pattern{Resource: resource, Type: acl.Prefixed, Name: prefix}
	}
	return acl.Pattern{Resource: resource, Type: acl.Literal, Name: text}
}

// PatternText is the inverse of ParsePattern, except for a literal name that ends in *.
func PatternText(p acl.Pattern) string {
	if p.Type == acl.Prefixed {
		return p.Name + "*"
	}
	return p.Name
}

// Covers reports whether a allows all that other allows.
func (a ACL) Covers(other ACL) bool {
	bothAllow := a.Permission == acl.Allow && other.Permission == acl.Allow
	coversHost := a.Host == acl.Wildcard || a.Host == other.Host
	coversOperation := a.Operation == acl.All || a.Operation == other.Operation ||
		a.Operation.Implies(other.Operation)
	return bothAllow && coversHost && coversOperation && includes(a.Pattern, other.Pattern)
}

// includes reports whether outer selects every resource that inner selects.
func includes(outer, inner acl.Pattern) bool {
	switch {
	case outer.Resource != inner.Resource:
		return false
	case isWildcard(outer):
		return true
	case outer.Type == acl.Prefixed:
		return !isWildcard(inner) && strings.HasPrefix(inner.Name, outer.Name)
	}
	return outer == inner
}

func isWildcard(p acl.Pattern) bool { return p.Type == acl.Literal && p.Name == acl.Wildcard }

// Patterns holds the patterns on which somebody has an ACL. With allow.everyone.if.no.acl.found, everybody
// may do everything to a resource that none of them selects.
type Patterns map[acl.Pattern]bool

// Add adds the patterns of a user's ACLs, except for those ACLs that it is about to lose.
func (s Patterns) Add(has, lost []ACL) {
	for _, a := range without(has, lost) {
		s[a.Pattern] = true
	}
}

// Include reports whether one of the patterns selects every resource that p selects.
func (s Patterns) Include(p acl.Pattern) bool {
	for length := 1; length <= len(p.Name) && !isWildcard(p); length++ {
		if s[acl.Pattern{Resource: p.Resource, Type: acl.Prefixed, Name: p.Name[:length]}] {
			return true
		}
	}
	return s[p] || s[ParsePattern(p.Resource, acl.Wildcard)]
}
