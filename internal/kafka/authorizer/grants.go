package authorizer

import (
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// maxGrants bounds the topics that are remembered for one connection. Others are decided each time.
const maxGrants = 4096

// grants remembers what a connection was allowed, until the ACLs or its principal change.
type grants struct {
	generation uint64
	principal  principal.Principal
	topics     map[string]uint16 // bit n is set if operation n is allowed
}

// CheckTopic is For(r).Check on a topic, for the APIs that ask about the same topics in every request. A
// repeated question costs one map lookup, however many ACLs there are. The name is retained. Call it only
// from the request's Serve or resume function.
func (a *Authorizer) CheckTopic(r *wire.Request, name string) kerr.Code {
	if a == nil {
		return kerr.None
	}
	// Read before the index, so that an answer is never filed under a newer generation than its own.
	generation := a.generation.Load()
	g, _ := r.Conn.AuthorizerCache.(*grants)
	if g == nil || g.generation != generation || !g.principal.Is(r.Conn.Principal) {
		g = &grants{generation, r.Conn.Principal, map[string]uint16{}}
		r.Conn.AuthorizerCache = g
	}
	needs, _ := r.Access().(Needs)
	bit := uint16(1) << needs.Topic
	if g.topics[name]&bit != 0 {
		return kerr.None
	}
	code := a.For(r).Check(acl.Topic, name)
	if code == kerr.None && len(g.topics) < maxGrants {
		g.topics[name] |= bit
	}
	return code
}
