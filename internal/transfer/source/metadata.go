package source

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/peer/request"
)

// metadata is one broker's view of the cluster.
type metadata struct {
	clusterID string
	addresses map[int32]string
	topics    map[string]kmsg.MetadataResponseTopic
	leaders   map[ident.TopicPartition]leader
}

type leader struct{ id, epoch int32 }

// loadMetadata describes the given topics, or all if that is nil. It never creates one.
func loadMetadata(ctx context.Context, client kmsg.Requestor, topics []string) (*metadata, error) {
	topics = slices.Compact(slices.Sorted(slices.Values(topics)))
	resp, err := askAnyBroker(ctx, func(ctx context.Context) (*kmsg.MetadataResponse, error) {
		return request.Metadata(topics...).RequestWith(ctx, client)
	})
	if err == nil && len(resp.Brokers) == 0 {
		err = kerr.BrokerNotAvailable // The broker has not heard from its controller, and knows no topics either.
	}
	if err != nil {
		return nil, fmt.Errorf("read the cluster's metadata: %w", err)
	}
	m := &metadata{
		clusterID: *cmp.Or(resp.ClusterID, new("")),
		addresses: map[int32]string{},
		topics:    map[string]kmsg.MetadataResponseTopic{},
		leaders:   map[ident.TopicPartition]leader{},
	}
	for _, b := range resp.Brokers {
		m.addresses[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}
		m.topics[*t.Topic] = t
		for _, p := range t.Partitions {
			m.leaders[ident.TopicPartition{Topic: *t.Topic, Partition: p.Partition}] = leader{p.Leader, p.LeaderEpoch}
		}
	}
	return m, nil
}

// TopicsOnAllBrokers returns those of the topics that every broker shows with the same id, and that id.
func TopicsOnAllBrokers(ctx context.Context, client *kgo.Client, topics []string,
) (map[string]mirror.TopicID, error) {
	first, err := loadMetadata(ctx, client, topics)
	if err != nil {
		return nil, err
	}
	ids := map[string]mirror.TopicID{}
	for name, t := range first.topics {
		ids[name] = t.TopicID
	}
	for broker := range first.addresses {
		view, err := loadMetadata(ctx, client.Broker(int(broker)), topics)
		if err != nil {
			return nil, err
		}
		maps.DeleteFunc(ids, func(name string, id mirror.TopicID) bool {
			return len(view.topics[name].Partitions) == 0 || view.topics[name].TopicID != id
		})
	}
	return ids, nil
}

// leaderOf returns a partition's leader, or why it has none.
func (m *metadata) leaderOf(p ident.TopicPartition) (leader, error) {
	l, ok := m.leaders[p]
	if !ok {
		return l, kerr.ErrorForCode(cmp.Or(m.topics[p.Topic].ErrorCode, kerr.UnknownTopicOrPartition.Code))
	}
	if m.addresses[l.id] == "" {
		return l, kerr.LeaderNotAvailable
	}
	return l, nil
}
