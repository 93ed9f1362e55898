package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/wire"
)

// noAuthorizer goes with SECURITY_DISABLED, the only failure of an ACL call that MirrorMaker 2 tolerates.
const noAuthorizer = "No Authorizer is configured on the broker"

func serveDescribeACLs(r *wire.Request) {
	if r.Decode(kmsg.NewPtrDescribeACLsRequest()) {
		r.Reply(&kmsg.DescribeACLsResponse{
			ErrorCode: int16(kerr.SecurityDisabled), ErrorMessage: new(noAuthorizer),
		})
	}
}

func serveCreateACLs(r *wire.Request) {
	if req := kmsg.NewPtrCreateACLsRequest(); r.Decode(req) {
		r.Reply(&kmsg.CreateACLsResponse{Results: slices.Repeat([]kmsg.CreateACLsResponseResult{
			{ErrorCode: int16(kerr.SecurityDisabled), ErrorMessage: new(noAuthorizer)},
		}, len(req.Creations))})
	}
}

func serveDeleteACLs(r *wire.Request) {
	if req := kmsg.NewPtrDeleteACLsRequest(); r.Decode(req) {
		r.Reply(&kmsg.DeleteACLsResponse{Results: slices.Repeat([]kmsg.DeleteACLsResponseResult{
			{ErrorCode: int16(kerr.SecurityDisabled), ErrorMessage: new(noAuthorizer)},
		}, len(req.Filters))})
	}
}
