// Package authorizer applies a node's ACLs to its requests and logs the denials.
//
// Each API declares its wire.Access where it is registered. Cluster guards a whole request. Needs names the
// operation that the handler's Session then checks on each resource. ByController leaves both to the
// controller, which has such a declaration for every request that it handles.
//
// A nil *Authorizer is the one of a node without authorizer.class.name: it allows everything.
package authorizer

import (
	"log/slog"
	"net"
	"sync/atomic"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/kafka/wire"
	"github.com/kalda/kalda/internal/obs"
)

// Authorizer holds the policy and the current ACLs. It is safe for concurrent use.
type Authorizer struct {
	// Denials counts the denials, including those that the log's rate limit dropped.
	Denials obs.Counter

	policy     acl.Policy
	index      atomic.Pointer[acl.Index]
	generation atomic.Uint64 // counts the changes of index
	log        *slog.Logger
}

// New returns an authorizer that admits only super users until the first Update.
func New(policy acl.Policy, log *slog.Logger) *Authorizer {
	return &Authorizer{policy: policy, log: obs.RateLimited(log)}
}

// Update replaces the ACLs. The first call must have all that the cluster has committed.
func (a *Authorizer) Update(index *acl.Index) {
	if a != nil && a.index.Swap(index) != index {
		a.generation.Add(1)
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
	// Direct marks a request that a client sent to a controller itself, not through a broker.
	Direct bool
}

// OriginOf returns the origin of a client's request.
func OriginOf(r *wire.Request) Origin {
	host := r.Conn.Remote.Addr().Unmap().AsSlice()
	return Origin{Principal: r.Conn.Principal, ClientID: r.ClientID, Host: host, Listener: r.Conn.Listener}
}
