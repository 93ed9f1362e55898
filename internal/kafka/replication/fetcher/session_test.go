package fetcher

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/kafka/partition"
)

func TestForgottenPartitionsAreGroupedByTopicID(t *testing.T) {
	s, deleted, successor := session{size: 3}, meta.UUID{1}, meta.UUID{2}
	for _, key := range []ident.TopicIDPartition{{TopicID: deleted, Partition: 0}, {TopicID: deleted, Partition: 1}, {TopicID: successor, Partition: 1}} {
		topic := &meta.Topic{Name: "t", ID: key.TopicID, Partitions: make([]*meta.Partition, 2)}
		s.forget(&follower{p: partition.New(nil, topic, key.Partition, nil), key: key, inSession: true})
	}
	want := []kmsg.FetchRequestForgottenTopic{
		{Topic: "t", TopicID: deleted, Partitions: []int32{0, 1}},
		{Topic: "t", TopicID: successor, Partitions: []int32{1}},
	}
	if !reflect.DeepEqual(s.req.ForgottenTopics, want) || s.size != 0 {
		t.Errorf("forgot %+v, and kept %d partitions", s.req.ForgottenTopics, s.size)
	}
}

func TestRequestsThatShareMemoryListOnlyTheirOwnPartitions(t *testing.T) {
	var s session
	spec := seglog.Spec{Topic: "t", Config: seglog.DefaultConfig()}
	log, err := seglog.OpenStandalone(vfs.NewMem(), "/data", spec, seglog.DirOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for _, size := range []int32{7, 2, 20, 0, maxKeptPartitions + 1, 4} {
		var got, want []ident.TopicIDPartition
		for n := range size {
			key := ident.TopicIDPartition{TopicID: meta.UUID{byte(n / 3)}, Partition: n}
			topic := &meta.Topic{ID: key.TopicID, Partitions: make([]*meta.Partition, size)}
			p := partition.New(&partition.Env{}, topic, n, &partition.Config{})
			p.SetLog(nil, log, 0)
			s.put(&follower{p: p, key: key}, partition.Position{}, 1, false)
			want = append(want, key)
		}
		for _, topic := range s.req.Topics {
			for _, p := range topic.Partitions {
				got = append(got, ident.TopicIDPartition{TopicID: topic.TopicID, Partition: p.Partition})
			}
		}
		if s.advance(); !reflect.DeepEqual(got, want) || cap(s.partitions) > maxKeptPartitions {
			t.Errorf("requested %v, want %v; kept room for %d", got, want, cap(s.partitions))
		}
	}
}
