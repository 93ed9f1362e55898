// Package authorizer applies a node's ACLs to its requests and logs the denials.
//
// A nil *Authorizer is the one of a node without authorizer.class.name: it allows everything.
package authorizer

import (
	"log/slog"
	"net"
	"net/netip"
	"sync/atomic"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/wire"
)

// Authorizer holds the policy and the current ACLs. It is safe for concurrent use.
type Authorizer struct {
	// Denials counts the denials, including those that the log's rate limit dropped.
	Denials obs.Counter

	policy acl.Policy
	index  atomic.Pointer[acl.Index]
	log    *slog.Logger
}

// New returns an authorizer that admits only super users until the first Update.
func New(policy acl.Policy, log *slog.Logger) *Authorizer {
	return &Authorizer{policy: policy, log: obs.RateLimited(log)}
}

// Update replaces the ACLs. The first call must have all that the cluster has committed.
func (a *Authorizer) Update(index *acl.Index) {
	if a != nil {
		a.index.Store(index)
	}
}

// Origin identifies the sender of a request that has left its connection, as a forwarded one has.
type Origin struct {
	Principal principal.Principal
	ClientID  string
	Host      net.IP
	Listener  string
	// Internal marks a request that this node makes for itself. It needs no permission within the process, and
	// goes to other nodes under the identity of the connection to them.
	Internal bool
}

// OriginOf returns the origin of a client's request.
func OriginOf(r *wire.Request) Origin {
	host := r.Conn.Remote.Addr().Unmap().AsSlice()
	return Origin{Principal: r.Conn.Principal, ClientID: r.ClientID, Host: host, Listener: r.Conn.Listener}
}

// Session answers authorization questions about one client. It is a small value that needs no cleanup.
type Session struct {
	authorizer *Authorizer
	principal  principal.Principal
	host       netip.Addr
}

// Session returns the session of a principal at a host.
func (a *Authorizer) Session(who principal.Principal, host netip.Addr) Session {
	return Session{a, who, host}
}

// For returns the session of a request's client.
func (a *Authorizer) For(r *wire.Request) Session {
	return a.Session(r.Conn.Principal, r.Conn.Remote.Addr())
}

// ForOrigin returns the session of a forwarded request's client.
func (a *Authorizer) ForOrigin(from Origin) Session {
	if from.Internal {
		return Session{}
	}
	host, _ := netip.AddrFromSlice(from.Host)
	return a.Session(from.Principal, host)
}

// Authorize reports whether the client may do what it asked for, and logs a denial.
func (s Session) Authorize(op acl.Operation, resource acl.ResourceType, name string) bool {
	return s.authorizer == nil || s.decide(op, resource, name, true)
}

// Allows is Authorize without the log, for filtering a listing or trying one of several permissions.
func (s Session) Allows(op acl.Operation, resource acl.ResourceType, name string) bool {
	return s.authorizer == nil || s.decide(op, resource, name, false)
}

func (s Session) decide(op acl.Operation, resource acl.ResourceType, name string, audit bool) bool {
	a := s.authorizer
	q := acl.Request{Principal: s.principal, Host: s.host, Operation: op, Resource: resource, Name: name}
	return a.policy.Decide(a.index.Load(), &q).Allowed()
}
