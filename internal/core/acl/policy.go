package acl

import (
	"net/netip"
	"slices"

	"github.com/kalda/kalda/internal/format/principal"
)

// Policy is the configuration of an authorizer.
type Policy struct {
	SuperUsers   []principal.Principal // super.users
	AllowIfNoACL bool                  // allow.everyone.if.no.acl.found
}

// Request asks whether a principal at a host may do an operation on a resource.
type Request struct {
	Principal principal.Principal
	Host      netip.Addr
	Operation Operation
	Resource  ResourceType
	Name      string
}

// Decision is the answer to a Request, with its reason.
type Decision uint8

// The decisions.
const (
	DeniedByDefault Decision = iota
	DeniedByACL
	DeniedNotLoaded
	AllowedByACL
	AllowedByDefault
	AllowedSuperUser
)

// Allowed reports whether the request may go ahead.
func (d Decision) Allowed() bool { return d >= AllowedByACL }

func (d Decision) String() string {
	return [...]string{
		"no ACL allows it", "an ACL denies it", "the ACLs are not loaded yet and the principal is not a super user",
		"an ACL allows it", "the resource has no ACL", "the principal is a super user",
	}[d]
}

// IsSuperUser reports whether who may do anything.
func (p *Policy) IsSuperUser(who principal.Principal) bool {
	return slices.ContainsFunc(p.SuperUsers, who.Is)
}

// Decide answers a request. A nil index means that the ACLs are not loaded yet.
func (p *Policy) Decide(x *Index, q *Request) Decision {
	switch {
	case p.IsSuperUser(q.Principal):
		return AllowedSuperUser
	case x == nil:
		return DeniedNotLoaded
	}
	switch m := x.match(q, true); {
	case m.deny:
		return DeniedByACL
	case m.allow:
		return AllowedByACL
	case !m.found && p.AllowIfNoACL:
		return AllowedByDefault
	}
	return DeniedByDefault
}

// matches accumulates what the rules of several patterns say about a request.
type matches struct{ found, allow, deny bool }

// match applies the wildcard, the prefixes of q.Name and, if literal is set, the name itself.
func (x *Index) match(q *Request, literal bool) (m matches) {
	if r, ok := x.literal[q.Resource].Get(Wildcard); ok {
		m.add(r, q)
	}
	if r, ok := x.literal[q.Resource].Get(q.Name); ok && literal {
		m.add(r, q)
	}
	visitPrefixes(&x.prefixed[q.Resource], q.Name, func(r *rules) { m.add(r, q) })
	return m
}

func (m *matches) add(byName *rules, q *Request) {
	m.found = true
	for _, who := range [...]principal.Principal{q.Principal, principal.User(Wildcard)} {
		list, _ := byName.Get(who.Name)
		for i := range list {
			r := &list[i]
			if r.principalType != who.Type || !r.hosts.contains(q.Host) {
				continue
			}
			named := r.Operation == All || r.Operation == q.Operation
			if r.Permission == Allow {
				m.allow = m.allow || named || r.Operation.Implies(q.Operation)
			} else {
				m.deny = m.deny || named
			}
		}
	}
}

// probeName is the resource that Apache tries first in AllowsAny. It stands for one without ACLs of its own.
const probeName = "hardcode"

// AllowsAny reports whether the request would be allowed for some resource of its type, whatever its Name
// (KIP-679). It looks only at the patterns on which the principal is granted the operation.
func (p *Policy) AllowsAny(x *Index, q Request) bool {
	q.Name = probeName
	if d := p.Decide(x, &q); d.Allowed() || x == nil {
		return d.Allowed()
	}
	for kind, name := range x.grantedPatterns(q) {
		byName, _ := x.tree(q.Resource, kind).Get(name)
		var own matches
		own.add(byName, &q)
		if !own.allow {
			continue
		}
		q.Name = name
		if kind == Literal && name == Wildcard {
			q.Name = "" // Only a wildcard denial covers all that the wildcard allows.
		}
		if !x.match(&q, kind == Literal).deny {
			return true
		}
	}
	return false
}
