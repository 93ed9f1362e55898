package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/authorizer"
)

// electBeforePublishing creates the topic "new" and starts a new leader epoch of an internal partition. The
// broker's image shows neither until publish is called.
func (f *fixture) electBeforePublishing(topic string, partition int32) (publish func()) {
	var raw [][]byte
	for _, m := range []record.Metadata{
		&record.Topic{Name: "new", TopicID: topicID("new")},
		&record.Partition{
			PartitionID: partition, TopicID: topicID(topic), Leader: 1, LeaderEpoch: 5, PartitionEpoch: 5,
			Replicas: []record.NodeID{1}, ISR: []record.NodeID{1}, Directories: []record.UUID{{}},
		},
	} {
		raw = append(raw, record.AppendMetadata(nil, m, m.Latest()))
	}
	img, d, err := f.img.Apply(f.img.Offset+1, 1, 0, raw)
	if err != nil {
		f.t.Fatal(err)
	}
	f.img = img
	f.HostPartitions(img, d)
	return func() { f.Publish(img, d) }
}

func TestALaggingImageDeletesNoShareState(t *testing.T) {
	f := startWithShares(t, nil)
	key := share.Key{Group: "g", TopicID: topicID("new")}
	ask := func(in share.Input) int64 {
		answer := make(chan *share.Answer, 1)
		f.submitToShareCoordinator(&key, in, func(a *share.Answer) { answer <- a })
		return (<-answer).State.StartOffset
	}
	ask(&share.Initialize{Key: key, Start: 7}) // as the previous coordinator would have
	publish := f.electBeforePublishing(shareTopic, key.CoordinatorPartition(partitionCount(f.img, shareTopic)))
	f.shareCleaner.DeleteStateOfDeletedTopics()
	if got := ask(&share.ReadSummary{Key: key}); got != 7 {
		t.Errorf("the start offset is %d before the image is published", got)
	}
	publish()
	f.apply(&record.RemoveTopic{TopicID: key.TopicID})
	if got := ask(&share.ReadSummary{Key: key}); got != -1 {
		t.Errorf("the start offset is %d after the topic was deleted", got)
	}
}

func TestALaggingImageHidesNoOffset(t *testing.T) {
	f := startWithGroups(t)
	committed := make(chan *group.PartitionCodes, 1)
	submitToGroup(f.Broker, "g", &group.Commit{
		Group: "g", Generation: -1, Retention: -1, Offsets: []group.CommitOffset{
			{Topic: "new", TopicID: topicID("new"), Offset: 7},
		},
	}, func(out *group.PartitionCodes) { committed <- out })
	<-committed
	fetch := func() kmsg.OffsetFetchResponseGroup {
		answer := make(chan kmsg.OffsetFetchResponseGroup, 1)
		f.fetchOffsets(authorizer.Session{}, &kmsg.OffsetFetchRequest{}, &kmsg.OffsetFetchRequestGroup{Group: "g"},
			func(out kmsg.OffsetFetchResponseGroup) { answer <- out })
		return <-answer
	}
	index, _ := f.groupPartition("g")
	publish := f.electBeforePublishing(offsetsTopic, index)
	if got := fetch(); kerr.Code(got.ErrorCode) != kerr.CoordinatorLoadInProgress {
		t.Errorf("before the image is published: %+v", got)
	}
	publish()
	if got := fetch(); len(got.Topics) != 1 || got.Topics[0].Partitions[0].Offset != 7 {
		t.Errorf("afterwards: %+v", got)
	}
}

func TestNoShareStateIsCreatedForAnUnpublishedTopic(t *testing.T) {
	f := startWithShares(t, nil)
	key := share.Key{Group: "g", TopicID: topicID("new")}
	initialize := func() kerr.Code {
		answer := make(chan *share.Answer, 1)
		f.sharePersister.Submit(key, &share.Initialize{Key: key}, func(a *share.Answer) { answer <- a })
		return (<-answer).Code
	}
	if got := initialize(); got != kerr.UnknownTopicOrPartition {
		t.Errorf("Initialize = %v before the topic is published; want UNKNOWN_TOPIC_OR_PARTITION", got)
	}
	f.topic("new", 1)
	if got := initialize(); got != kerr.None {
		t.Errorf("Initialize = %v after the topic is published; want NONE", got)
	}
}
