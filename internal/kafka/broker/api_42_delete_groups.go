package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/wire"
)

func (b *Broker) serveDeleteGroups(r *wire.Request) {
	req := kmsg.NewPtrDeleteGroupsRequest()
	if !r.Decode(req) {
		return
	}
	client := b.client(r)
	req.Groups = distinct(req.Groups)
	resp := kmsg.NewPtrDeleteGroupsResponse()
	resp.Groups = make([]kmsg.DeleteGroupsResponseGroup, len(req.Groups))
	part := gather(len(req.Groups), func() { r.Reply(resp) })
	for i, id := range req.Groups {
		b.deleteGroup(client, &group.Delete{Group: id}, func(code kerr.Code, message string) {
			g := &resp.Groups[i]
			g.Group, g.ErrorCode, g.ErrorMessage = id, int16(code), words(message)
			if code == kerr.GroupDeletionFailed && req.Version < 3 {
				g.ErrorCode = int16(kerr.UnknownServerError) // its code is as new as its message
			}
			part()
		})
	}
}

// deleteGroup deletes a group. What the share coordinator knows of a share group goes first: a failure leaves
// a group that can be deleted again.
func (b *Broker) deleteGroup(client authorizer.Session, in *group.Delete, done func(kerr.Code, string)) {
	coordinateFor(b, client, in.Group, in, func(out *group.Deleted) {
		switch {
		case len(out.Forget) == 0:
			done(out.Code, out.Message)
		case b.cfg.SharePersister == nil:
			done(kerr.GroupDeletionFailed, "This node has no share coordinator.")
		default:
			b.eraseShares(in.Group, out.Forget, func(failed map[meta.UUID]ShareOutcome) {
				for _, no := range failed { // any of them
					done(no.Code, no.Message)
					return
				}
				b.deleteGroup(client, &group.Delete{Group: in.Group, Forgotten: true}, done)
			})
		}
	})
}
