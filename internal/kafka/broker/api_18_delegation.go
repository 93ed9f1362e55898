package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/kafka/wire"
	"github.com/kalda/kalda/internal/security/onbehalf"
)

// maxDelegationBytes bounds the user's name and address, which the connection keeps.
const maxDelegationBytes = 4 << 10

// acceptDelegation lets a node's connection act for the user that its ApiVersions request names, if any.
//
// The sender gains no permission, because its own ACLs continue to apply. It needs CLUSTER_ACTION all the
// same, since it can spend the user's quota and put the user's name into the log of denials.
func (b *Broker) acceptDelegation(r *wire.Request, request, response *kmsg.Tags) {
	request.Each(func(tag uint32, field []byte) {
		if tag != onbehalf.Tag || len(field) > maxDelegationBytes {
			return
		}
		user, valid := onbehalf.DecodeClient(field)
		isNode := b.permissions(r).Allows(acl.ClusterAction, acl.Cluster, acl.ClusterName)
		if valid && isNode && r.Conn.Delegate(user) {
			response.Set(tag, field)
		}
	})
}
