package broker

import (
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// shareAPIs are the rows about share groups (KIP-932) that the group coordinator serves.
func (b *Broker) shareAPIs() []wire.API {
	if b.cfg.Groups == nil || b.cfg.SharePersister == nil {
		return nil
	}
	return []wire.API{
		{
			Key: 76, Min: 1, Max: 1, Serve: b.serveShareGroupHeartbeat,
			Access: needs{Group: acl.Read, Topic: acl.Describe},
		},
		{
			Key: 77, Min: 1, Max: 1, Serve: b.serveShareGroupDescribe,
			Access: needs{Group: acl.Describe, Topic: acl.Describe},
		},
		{
			Key: 90, Min: 0, Max: 1, Serve: b.serveDescribeShareGroupOffsets,
			Access: needs{Group: acl.Describe, Topic: acl.Describe},
		},
		{
			Key: 91, Min: 0, Max: 0, Serve: b.serveAlterShareGroupOffsets,
			Access: needs{Group: acl.Read, Topic: acl.Read},
		},
		{
			Key: 92, Min: 0, Max: 0, Serve: b.serveDeleteShareGroupOffsets,
			Access: needs{Group: acl.Delete, Topic: acl.Read},
		},
	}
}

// beginShares has the share coordinator begin states, and then tells the group of it. done gets the outcomes,
// in order; those of which the group couldn't be told have its reason.
func (b *Broker) beginShares(id string, begin []group.ShareInit, done func([]ShareOutcome)) {
	if len(begin) == 0 {
		done(nil)
		return
	}
	parts := make([]ShareInit, len(begin))
	for i, p := range begin {
		parts[i] = ShareInit{SharePartition: sharePartition(p.Partition), StateEpoch: p.Epoch, Start: p.Start}
	}
	b.cfg.SharePersister.Initialize(id, parts, func(outs []ShareOutcome) {
		in := &group.ShareBegun{Group: id}
		for i := range outs {
			if outs[i].Code == kerr.None {
				in.Done = append(in.Done, begin[i].Partition)
				continue
			}
			in.Not = append(in.Not, begin[i].Partition)
			b.log.Warn("state of a share partition not begun", "group", id, "topic", parts[i].Topic,
				"partition", parts[i].Partition, "error", outs[i].Code, "message", outs[i].Message)
		}
		coordinate(b, id, in, func(out *group.Status) {
			for i := range outs {
				if outs[i].Code == kerr.None {
					outs[i].Code = out.Code
				}
			}
			done(outs)
		})
	})
}

// eraseShares has the share coordinator forget states. done gets the first failure of each topic.
func (b *Broker) eraseShares(id string, ps []group.Partition, done func(map[meta.UUID]ShareOutcome)) {
	failed := map[meta.UUID]ShareOutcome{}
	if len(ps) == 0 {
		done(failed)
		return
	}
	parts := make([]SharePartition, len(ps))
	for i, p := range ps {
		parts[i] = sharePartition(p)
	}
	b.cfg.SharePersister.Delete(id, parts, func(outs []ShareOutcome) {
		for i := range outs {
			if _, known := failed[parts[i].Topic]; !known && outs[i].Code != kerr.None {
				failed[parts[i].Topic] = outs[i]
				b.log.Warn("state of a share partition not deleted", "group", id, "topic", parts[i].Topic,
					"partition", parts[i].Partition, "error", outs[i].Code, "message", outs[i].Message)
			}
		}
		done(failed)
	})
}

func sharePartition(p group.Partition) SharePartition {
	return SharePartition{Topic: p.Topic(), Partition: p.Number()}
}
