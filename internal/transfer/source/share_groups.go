package source

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/mirror"
)

// ShareGroups is like Groups for share groups and their start offsets. A partition in which a group has not
// started yet has mirror.NoOffset. A group that is listed, but whose offsets the cluster withholds, has none.
func ShareGroups(ctx context.Context, client *kgo.Client, wanted func(string) bool) ([]mirror.Group, error) {
	return (&groupListing{wanted: wanted, share: true}).read(ctx, client)
}

func isShareGroup(g kmsg.ListGroupsResponseGroup) bool {
	return strings.EqualFold(g.GroupType, "share")
}

// fetchShareOffsets answers in the form of fetchOffsets.
func (b broker) fetchShareOffsets(ctx context.Context, groups []string,
) (answers []kmsg.OffsetFetchResponseGroup, err error) {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, name := range groups {
		req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
	}
	resp, err := req.RequestWith(ctx, b)
	if IsUnsupported(err) { // Kafka 4.0 has share groups, but not this request.
		for _, name := range groups {
			answers = append(answers, kmsg.OffsetFetchResponseGroup{Group: name})
		}
		return answers, nil
	}
	if err != nil {
		return nil, err
	}
	for _, g := range resp.Groups {
		answer := kmsg.OffsetFetchResponseGroup{Group: g.GroupID}
		if err := kerr.ErrorForCode(g.ErrorCode); !isDenied(err) && !IsUnsupported(err) {
			answer.ErrorCode = g.ErrorCode
		}
		for _, t := range g.Topics {
			topic := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{
					Partition: p.Partition, Offset: p.StartOffset, ErrorCode: p.ErrorCode,
				})
			}
			answer.Topics = append(answer.Topics, topic)
		}
		answers = append(answers, answer)
	}
	return answers, nil
}

// IsUnsupported reports whether a request has failed because the cluster does not have it. franz-go does not
// export its error for that.
func IsUnsupported(err error) bool {
	return errors.Is(err, kerr.UnsupportedVersion) ||
		err != nil && strings.Contains(err.Error(), "broker is too old")
}
