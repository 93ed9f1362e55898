package source

import (
	"context"
	"encoding/base64"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/ident"
)

// Leader returns a partition's leader, for requests that name their topics.
func Leader(ctx context.Context, client *kgo.Client, p ident.TopicPartition) (kmsg.Requestor, error) {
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

// MayBeHidden reports whether a topic that the cluster no longer lists may still exist, hidden by an ACL.
//
// Asked by name, a broker also denies a topic that was deleted together with its ACLs. Only a look-up by id
// tells the two apart, and that needs Kafka 3.1.
func MayBeHidden(ctx context.Context, client *kgo.Client, name, topicID string) (bool, error) {
	const firstVersionWithLookupByID = 12
	denied, version, err := isTopicDenied(ctx, client, kmsg.MetadataRequestTopic{Topic: &name})
	if !denied || version < firstVersionWithLookupByID {
		return denied, err
	}
	id, decodeErr := base64.RawURLEncoding.DecodeString(topicID)
	hasID := decodeErr == nil && len(id) == len(mirror.TopicID{}) && mirror.TopicID(id) != mirror.TopicID{}
	if !hasID {
		return true, nil
	}
	denied, _, err = isTopicDenied(ctx, client, kmsg.MetadataRequestTopic{TopicID: mirror.TopicID(id)})
	return denied, err
}

// isTopicDenied asks for a topic's metadata, and also returns the version of the response.
func isTopicDenied(ctx context.Context, client *kgo.Client, topic kmsg.MetadataRequestTopic,
) (denied bool, version int16, err error) {
	resp, err := askAnyBroker(ctx, func(ctx context.Context) (*kmsg.MetadataResponse, error) {
		req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{topic}}
		return req.RequestWith(ctx, client)
	})
	if err != nil {
		return false, 0, err
	}
	denied = len(resp.Topics) == 1 && resp.Topics[0].ErrorCode == kerr.TopicAuthorizationFailed.Code
	return denied, resp.Version, nil
}
