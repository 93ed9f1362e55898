package mirror

import (
	"errors"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/mirrorlog"
)

func TestIsSameCluster(t *testing.T) {
	t.Parallel()
	cluster := func(id, host string, topicID byte) *kmsg.MetadataResponse {
		return &kmsg.MetadataResponse{
			ClusterID: &id, Brokers: []kmsg.MetadataResponseBroker{{Host: host}},
			Topics: []kmsg.MetadataResponseTopic{{TopicID: [16]byte{topicID}}},
		}
	}
	if !isSameCluster(cluster("a", "inside", 1), cluster("a", "outside", 1)) {
		t.Error("two listeners of one cluster count as two clusters")
	}
	if isSameCluster(cluster("a", "old", 1), cluster("a", "new", 2)) {
		t.Error("two clusters with a tutorial's id count as one")
	}
}

func TestCheckpoint_HoldsTheWholePosition(t *testing.T) {
	t.Parallel()
	p := &partition{topic: &topic{}, position: mirror.Position{Offset: 1, Last: mirror.BatchID{End: 2}, CaughtUpMs: 3, Unverified: 4}}
	for field, value := range reflect.ValueOf(positionOf(p.checkpoint())).Fields() {
		if value.IsZero() {
			t.Errorf("%s is lost", field.Name)
		}
	}
}

func TestJournal_SkipsStrayRecordsButNotLaterVersions(t *testing.T) {
	t.Parallel()
	j := newJournal(nil, mirrorlog.Topic)
	for partition := range int32(mirrorlog.Partitions) {
		if err := j.apply(partition, &batch.Record{Key: []byte("stray"), Value: []byte("text")}); err != nil {
			t.Error(err)
		}
	}
	later := journalRecord(mirrorlog.KindStop, ident.TopicPartition{Topic: "t"}, []byte{2})
	if err := j.apply(mirrorlog.CheckpointPartition, &later); !errors.Is(err, errBadJournal) {
		t.Error(err)
	}
}
