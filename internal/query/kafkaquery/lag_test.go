package kafkaquery

import (
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/record"
)

func TestUncommittedPartitionsAreBounded(t *testing.T) {
	const partitions = 1000
	id, replicas := record.UUID{1}, []record.NodeID{1}
	records := [][]byte{record.AppendMetadata(nil, &record.Topic{Name: "t", TopicID: id}, 0)}
	for i := range int32(partitions) {
		p := &record.Partition{TopicID: id, PartitionID: i, Replicas: replicas, ISR: replicas, Leader: 1}
		records = append(records, record.AppendMetadata(nil, p, 0))
	}
	img, _, err := meta.Empty().Apply(0, 0, 0, records)
	if err != nil {
		t.Fatal(err)
	}
	groups := []*Group{{Type: Share, OffsetsKnown: true}, {Type: Classic}}
	for range MaxOffsets / partitions {
		groups = append(groups, &Group{Type: Classic, OffsetsKnown: true})
	}
	for _, g := range groups {
		g.addOffset(ident.TopicPartition{Topic: "t", Partition: 0}, 1, Unknown)
	}
	if err := addUncommitted(img, groups, func(string) bool { return true }); !errors.Is(err, errTooManyOffsets) {
		t.Errorf("got error %v", err)
	}
	for i, want := range []int{1, 1, partitions} {
		if got := len(groups[i].Offsets); got != want {
			t.Errorf("group %d has %d offsets, want %d", i, got, want)
		}
	}
	if last := groups[len(groups)-1]; last.OffsetsKnown || len(last.Offsets) != 1 {
		t.Errorf("the group past the bound has %d offsets, known: %v", len(last.Offsets), last.OffsetsKnown)
	}
}
