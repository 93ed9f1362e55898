package broker

import (
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/sharepartition"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// shareGroupAPIs returns the group coordinator's APIs for share groups (KIP-932).
func (b *Broker) shareGroupAPIs() []wire.API {
	if b.cfg.Groups == nil || b.cfg.Shares == nil {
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

// initializeShareState has the share coordinators initialize the state of partitions, and then reports the
// results to the group coordinator. done gets a result for each partition, in order. If the report fails, the
// partitions that had succeeded get its error.
func (b *Broker) initializeShareState(id string, begin []group.ShareInit, done func([]share.Answer)) {
	if len(begin) == 0 {
		done(nil)
		return
	}
	parts := convertAll(begin, func(p *group.ShareInit) sharepartition.ID { return sharePartitionID(&p.Partition) })
	request := func(i int, key share.Key) share.Input {
		return &share.Initialize{Key: key, StateEpoch: begin[i].Epoch, Start: begin[i].Start}
	}
	b.persister.SubmitAll(id, parts, request, func(outs []share.Answer) {
		in := &group.ShareBegun{Group: id}
		for i := range outs {
			if outs[i].Code == kerr.None {
				in.Done = append(in.Done, begin[i].Partition)
				continue
			}
			in.Not = append(in.Not, begin[i].Partition)
			b.log.Warn("cannot initialize the state of a share partition", "group", id, "topic", parts[i].Topic,
				"partition", parts[i].Partition, "error", outs[i].Code, "message", outs[i].Message)
		}
		submitToGroup(b, id, in, func(out *group.Status) {
			for i := range outs {
				if outs[i].Code == kerr.None {
					outs[i].Code = out.Code
				}
			}
			done(outs)
		})
	})
}

// deleteShareState has the share coordinators delete the state of partitions. done gets the first failure of
// each topic.
func (b *Broker) deleteShareState(id string, ps []group.Partition, done func(map[meta.UUID]share.Answer)) {
	failed := map[meta.UUID]share.Answer{}
	if len(ps) == 0 {
		done(failed)
		return
	}
	parts := convertAll(ps, sharePartitionID)
	request := func(_ int, key share.Key) share.Input { return &share.Delete{Key: key} }
	b.persister.SubmitAll(id, parts, request, func(outs []share.Answer) {
		for i := range outs {
			if _, known := failed[parts[i].Topic]; !known && outs[i].Code != kerr.None {
				failed[parts[i].Topic] = outs[i]
				b.log.Warn("cannot delete the state of a share partition", "group", id, "topic", parts[i].Topic,
					"partition", parts[i].Partition, "error", outs[i].Code, "message", outs[i].Message)
			}
		}
		done(failed)
	})
}

func sharePartitionID(p *group.Partition) sharepartition.ID {
	return sharepartition.ID{Topic: p.Topic(), Partition: p.Number()}
}
