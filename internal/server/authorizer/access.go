package authorizer

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/wire"
)

// Refusal builds the response that fails the whole of a request with one error.
type Refusal func(req kmsg.Request, code kerr.Code) kmsg.Response

// Cluster declares that an API needs an operation on the cluster. Its handler never sees a request without
// that permission: refuse answers it.
func (a *Authorizer) Cluster(op acl.Operation, refuse Refusal) wire.Access {
	return func(r *wire.Request) bool {
		if a.For(r).Authorize(op, acl.Cluster, acl.ClusterName) {
			return true
		}
		if req := kmsg.RequestForKey(r.Key); r.Decode(req) {
			r.Reply(refuse(req, kerr.ClusterAuthorizationFailed))
		}
		return false
	}
}
