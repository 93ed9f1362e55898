package source

import (
	"context"
	"encoding/base64"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/mirror"
)

// Leader returns a partition's leader, for requests that name their topics.
func Leader(ctx context.Context, client *kgo.Client, p mirror.Partition) (kmsg.Requestor, error) {
	m, err := loadMetadata(ctx, client, []string{p.Topic})
	if err != nil {
		return nil, err
	}
	l, err := m.leaderOf(p)
	if err != nil {
		return nil, err
	}
	return broker{client.Broker(int(l.id)), fetchNamesUntil}, nil
}

// IsHidden reports whether the topic with this id is known to exist, but the client may not see it. Asked by
// name, a broker would refuse to tell of a deleted topic in the same way.
func IsHidden(ctx context.Context, client *kgo.Client, topicID string) bool {
	id, err := base64.RawURLEncoding.DecodeString(topicID)
	if err != nil || len(id) != len(mirror.TopicID{}) || mirror.TopicID(id) == (mirror.TopicID{}) {
		return false
	}
	resp, err := askAnyBroker(ctx, func(ctx context.Context) (*kmsg.MetadataResponse, error) {
		req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: mirror.TopicID(id)}}}
		return req.RequestWith(ctx, client)
	})
	const firstVersionWithLookupByID = 12
	return err == nil && resp.Version >= firstVersionWithLookupByID && len(resp.Topics) == 1 &&
		resp.Topics[0].ErrorCode == kerr.TopicAuthorizationFailed.Code
}
