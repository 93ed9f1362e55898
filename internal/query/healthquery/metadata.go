package healthquery

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/peer/request"
)

// Describe asks a broker for what a node reads from its metadata image: the brokers and the topics. Like any
// client, it sees only the topics that its user may describe.
func Describe(ctx context.Context, server kmsg.Requestor) (*health.Cluster, error) {
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, server)
	if err != nil {
		return nil, err
	}
	if versions.ErrorCode != 0 {
		return nil, kerr.FromWire(versions.ErrorCode)
	}
	md, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, server)
	if err != nil {
		return nil, err
	}
	offers := func(key kmsg.Key, version int16) bool {
		return slices.ContainsFunc(versions.ApiKeys, func(api kmsg.ApiVersionsResponseApiKey) bool {
			return api.ApiKey == int16(key) && api.MaxVersion >= version
		})
	}
	c := &health.Cluster{
		ZooKeeperMode: !offers(kmsg.DescribeQuorum, 0), Controller: meta.NodeID(md.ControllerID),
	}
	if md.ClusterID != nil {
		c.ID = *md.ClusterID
	}
	for _, b := range md.Brokers {
		addr := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		rack := nullable.ValueOr(b.Rack, "")
		c.Brokers = append(c.Brokers, &health.Broker{ID: meta.NodeID(b.NodeID), Addr: addr, Rack: rack})
	}
	if offers(kmsg.DescribeCluster, 2) {
		if err := addFencedBrokers(ctx, server, c); err != nil {
			c.Gaps = append(c.Gaps, gap("the fenced brokers", err))
		}
	}
	slices.SortFunc(c.Brokers, compareIDs)
	ids := map[string]meta.UUID{}
	for _, t := range md.Topics {
		if t.Topic != nil {
			c.Topics = append(c.Topics, topicOf(&t))
			ids[*t.Topic] = t.TopicID
		}
	}
	slices.SortFunc(c.Topics, func(a, b health.Topic) int { return cmp.Compare(a.Name, b.Name) })
	if err := addTopicSettings(ctx, server, c, ids); err != nil {
		c.Gaps = append(c.Gaps, gap("the min.insync.replicas of some topics", err))
	}
	return c, nil
}

func topicOf(t *kmsg.MetadataResponseTopic) health.Topic {
	slices.SortFunc(t.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int {
		return cmp.Compare(a.Partition, b.Partition)
	})
	topic := health.Topic{Name: *t.Topic}
	for _, p := range t.Partitions {
		topic.Partitions = append(topic.Partitions, &meta.Partition{
			Leader:   meta.NodeID(p.Leader),
			Replicas: meta.ConvertIDs[meta.NodeID](p.Replicas), ISR: meta.ConvertIDs[meta.NodeID](p.ISR),
		})
	}
	return topic
}

func addFencedBrokers(ctx context.Context, server kmsg.Requestor, c *health.Cluster) error {
	resp, err := request.AllBrokers().RequestWith(ctx, server)
	if err != nil {
		return err
	}
	for _, b := range resp.Brokers {
		if id := meta.NodeID(b.NodeID); b.IsFenced && c.Broker(id) == nil {
			c.Brokers = append(c.Brokers, &health.Broker{ID: id, Fenced: true, Rack: nullable.ValueOr(b.Rack, "")})
		}
	}
	return kerr.FromWire(resp.ErrorCode)
}

// addTopicSettings fills in each topic's min.insync.replicas and retention, and finds the mirrors.
func addTopicSettings(
	ctx context.Context, server kmsg.Requestor, c *health.Cluster, ids map[string]meta.UUID,
) error {
	const key = "min.insync.replicas"
	names := make([]string, len(c.Topics))
	for i, t := range c.Topics {
		names[i] = t.Name
	}
	settings, err := Settings(ctx, server, kmsg.ConfigResourceTypeTopic, names,
		key, tags.MirrorKey, "retention.ms", "retention.bytes", "cleanup.policy")
	for i, t := range c.Topics {
		c.Topics[i].MinISR, _ = strconv.Atoi(valueOf(settings[t.Name], key)) // It stays 0 if it is unknown.
		c.Topics[i].Retention = retentionIn(settings[t.Name])
		if value := valueOf(settings[t.Name], tags.MirrorKey); value != "" {
			m := &health.Mirror{Topic: t.Name, ID: ids[t.Name], Setting: tags.ParseMirror(value)}
			c.Mirrors = append(c.Mirrors, m)
		}
	}
	return err
}

// retentionIn leaves what is unknown at zero.
func retentionIn(settings []Setting) (r health.Retention) {
	r.Ms, _ = strconv.ParseInt(valueOf(settings, "retention.ms"), 10, 64)
	r.Bytes, _ = strconv.ParseInt(valueOf(settings, "retention.bytes"), 10, 64)
	r.OnlyCompacts = len(settings) > 0 && !strings.Contains(valueOf(settings, "cleanup.policy"), "delete")
	return r
}

// Setting is the effective value of a key. A broker withholds sensitive values.
type Setting = kmsg.DescribeConfigsResponseResourceConfig

// maxResources bounds one DescribeConfigs request, so that it stays within a call's timeout.
const maxResources = 1000

// Settings returns some keys, or all, of topics or of a broker. With an error, it returns what it has read.
func Settings(
	ctx context.Context, server kmsg.Requestor, kind kmsg.ConfigResourceType, names []string, keys ...string,
) (byName map[string][]Setting, refusal error) {
	byName = map[string][]Setting{}
	for chunk := range slices.Chunk(names, maxResources) {
		resp, err := request.Configs(kind, chunk, keys...).RequestWith(ctx, server)
		if err != nil {
			return byName, err
		}
		for _, r := range resp.Resources {
			byName[r.ResourceName] = r.Configs
			if kerr.Code(r.ErrorCode) != kerr.UnknownTopicOrPartition { // It has just been deleted.
				refusal = cmp.Or(refusal, kerr.FromWire(r.ErrorCode))
			}
		}
	}
	return byName, refusal
}

func valueOf(settings []Setting, key string) string {
	for _, s := range settings {
		if s.Name == key && s.Value != nil {
			return *s.Value
		}
	}
	return ""
}
