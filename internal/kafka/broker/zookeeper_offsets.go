package broker

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
)

// Version 0 of OffsetCommit and OffsetFetch works on the znodes in which the consumers of Kafka 0.8 keep
// their offsets. Any broker serves it, and no coordinator sees those offsets. KRaft mode advertises that
// version and answers UNSUPPORTED_VERSION, as Kafka 3 does.

// ConsumerZnodes reads and writes offsets under /consumers. Both calls wait for ZooKeeper.
type ConsumerZnodes interface {
	// StoreOffsets returns a code for each offset.
	StoreOffsets(groupID string, offsets []group.CommitOffset) []kerr.Code
	// LoadOffsets returns a result for each partition.
	LoadOffsets(groupID string, partitions []ident.TopicPartition) []group.FetchedOffset
}

// isZnodeName reports whether a group id is a single znode name. An id such as "a/b" is not: its znodes would
// be created below those of the group "a".
func isZnodeName(groupID string) bool { return groupID != "" && !strings.Contains(groupID, "/") }

// commitToZnodes stores the offsets that prepareOffsetCommit has accepted. codes points to the response's
// error field for each offset, and receives the results.
func (b *Broker) commitToZnodes(in *group.Commit, codes []*int16) {
	if b.cfg.ZooKeeper == nil {
		setErrorCodes(codes, &group.PartitionCodes{Code: kerr.UnsupportedVersion})
		return
	}
	var offsets []group.CommitOffset
	var pending []*int16
	for i, o := range in.Offsets {
		switch {
		case !isZnodeName(in.Group):
			*codes[i] = int16(kerr.InvalidGroupID)
		case len(o.Metadata) > b.cfg.Node.Int(setting.OffsetMetadataMaxBytes):
			*codes[i] = int16(kerr.OffsetMetadataTooLarge)
		default:
			offsets, pending = append(offsets, o), append(pending, codes[i])
		}
	}
	setErrorCodes(pending, &group.PartitionCodes{PerPartition: b.cfg.ZooKeeper.StoreOffsets(in.Group,
		offsets)})
}

func (b *Broker) fetchFromZnodes(
	client authorizer.Session, req *kmsg.OffsetFetchRequest, resp *kmsg.OffsetFetchResponse,
) {
	denied := client.AuthorizeForAPI(acl.Group, req.Group)
	if denied == kerr.None && b.cfg.ZooKeeper == nil {
		denied = kerr.UnsupportedVersion
	}
	if denied == kerr.None && !isZnodeName(req.Group) {
		denied = kerr.InvalidGroupID
	}
	var partitions []ident.TopicPartition
	var pending []*kmsg.OffsetFetchResponseTopicPartition
	for _, t := range req.Topics {
		lookup := serving.TopicLookup{Code: denied}
		if denied == kerr.None {
			lookup = serving.LookupAuthorized(client, b.Image(), false, t.Topic, [16]byte{})
		}
		out := make([]kmsg.OffsetFetchResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			out[i] = kmsg.OffsetFetchResponseTopicPartition(resultWithoutOffset(p, lookup.CheckPartition(p)))
			if out[i].ErrorCode == 0 {
				partitions = append(partitions, ident.TopicPartition{Topic: t.Topic, Partition: p})
				pending = append(pending, &out[i])
			}
		}
		resp.Topics = append(resp.Topics, kmsg.OffsetFetchResponseTopic{Topic: t.Topic, Partitions: out})
	}
	if denied != kerr.None {
		return
	}
	for i, o := range b.cfg.ZooKeeper.LoadOffsets(req.Group, partitions) {
		pending[i].Offset, pending[i].ErrorCode = o.Offset, int16(o.Code)
	}
}
