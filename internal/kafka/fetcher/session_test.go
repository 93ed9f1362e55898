package fetcher

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/partition"
)

func TestForgottenPartitionsAreGroupedByTopicID(t *testing.T) {
	s, deleted, successor := session{size: 3}, meta.UUID{1}, meta.UUID{2}
	for _, key := range []partitionKey{{deleted, 0}, {deleted, 1}, {successor, 1}} {
		topic := &meta.Topic{Name: "t", ID: key.topic, Partitions: make([]*meta.Partition, 2)}
		s.forget(&follower{p: partition.New(nil, topic, key.number, nil), key: key, inSession: true})
	}
	want := []kmsg.FetchRequestForgottenTopic{
		{Topic: "t", TopicID: deleted, Partitions: []int32{0, 1}},
		{Topic: "t", TopicID: successor, Partitions: []int32{1}},
	}
	if !reflect.DeepEqual(s.req.ForgottenTopics, want) || s.size != 0 {
		t.Errorf("forgot %+v, and kept %d partitions", s.req.ForgottenTopics, s.size)
	}
}
