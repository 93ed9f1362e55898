package broker

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/kafka/wire"
)

func (b *Broker) serveListGroups(r *wire.Request, req *kmsg.ListGroupsRequest) {
	client := b.permissions(r)
	mayListAll := client.AllowsForAPI(acl.Cluster, acl.ClusterName)
	in := &group.List{States: normalizeFilter(req.StatesFilter), Types: normalizeFilter(req.TypesFilter)}
	wantsCounts := tags.Has(&req.UnknownTags, tags.OffsetCount)
	b.cfg.Groups.List(in, func(out *group.Listed) {
		resp := kmsg.NewPtrListGroupsResponse()
		resp.ErrorCode = int16(out.Code)
		if out.Code == kerr.None {
			for _, g := range out.Groups {
				if !mayListAll && !client.AllowsForAPI(acl.Group, g.Group) {
					continue
				}
				listed := kmsg.ListGroupsResponseGroup{
					Group:        g.Group,
					ProtocolType: g.ProtocolType,
					GroupState:   g.State,
					GroupType:    g.Type,
				}
				if wantsCounts {
					tags.Set(&listed.UnknownTags, tags.OffsetCount, []int64{int64(g.Offsets)})
				}
				resp.Groups = append(resp.Groups, listed)
			}
		}
		r.Reply(resp)
	})
}

// normalizeFilter trims a filter's entries and converts them to lower case. An empty filter, which matches
// everything, becomes nil.
func normalizeFilter(filter []string) (out []string) {
	for _, f := range filter {
		out = append(out, strings.ToLower(strings.TrimSpace(f)))
	}
	return out
}
