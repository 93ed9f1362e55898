package meta_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/record"
)

func TestRebuild(t *testing.T) {
	id := meta.UUID{9}
	image := func(elr int16, p record.Partition, nextProducerID int64) *meta.Image {
		p.TopicID = id
		return imageAfterSnapshot(t,
			&record.FeatureLevel{Name: meta.FeatureMetadata, Level: meta.LatestMetadataVersion},
			&record.FeatureLevel{Name: meta.FeatureELR, Level: elr}, &record.RegisterBroker{BrokerID: 1},
			&record.Topic{Name: "t", TopicID: id}, &p, &record.ProducerIDs{NextProducerID: nextProducerID})
	}
	type ids = []meta.NodeID
	newer := image(1, record.Partition{Replicas: ids{1}, LeaderEpoch: 7, PartitionEpoch: 8}, 3000)
	for _, tc := range []struct {
		elr  int16
		old  record.Partition
		want string // ISR, ELR, last known leader, recovering
	}{
		{1, record.Partition{Replicas: ids{1, 2, 3}, ISR: ids{1, 2, 3}, Leader: 2}, "[] [1 2 3] [3] true"},
		{1, record.Partition{Replicas: ids{1, 2, 3}, ISR: ids{1, 2}, Leader: 2}, "[] [1 2] [2] true"},
		{1, record.Partition{Replicas: ids{1}, ISR: ids{1}, Leader: 1}, "[] [1] [1] false"},
		{1, record.Partition{Replicas: ids{1, 2}, Leader: -1}, "[] [] [] true"},
		{0, record.Partition{Replicas: ids{1, 2, 3}, ISR: ids{1, 2}, Leader: 2}, "[2] [] [] true"},
	} {
		p := meta.Planner{Rules: &meta.Rules{Self: 3}, Image: image(tc.elr, tc.old, 1000)}
		recs, err := p.Rebuild(100, []*meta.Image{p.Image, newer})
		if err != nil {
			t.Fatal(err)
		}
		img, _, err := p.Image.Apply(p.Image.Offset+1, 1, 0, recs)
		if err != nil {
			t.Fatal(err)
		}
		got := img.Topic("t").Partition(0)
		if fmt.Sprint(got.ISR, got.ELR, got.LastKnownELR, got.Recovering) != tc.want || got.Leader != meta.NoNode ||
			got.LeaderEpoch != 107 || got.PartitionEpoch != 108 {
			t.Errorf("%+v became %+v, want %s", tc.old, got, tc.want)
		}
		if img.NextProducerID() != 1_003_000 || !img.Broker(1).Fenced {
			t.Errorf("next producer id %d, broker %+v", img.NextProducerID(), img.Broker(1))
		}
	}
	p := meta.Planner{Rules: &meta.Rules{}, Image: image(1, record.Partition{LeaderEpoch: math.MaxInt32 - 150}, 1)}
	if _, err := p.Rebuild(100, nil); err == nil {
		t.Error("an epoch near its limit was raised")
	}
}

func TestRebuildMargin(t *testing.T) {
	for age, want := range map[time.Duration]int32{-time.Hour: 10_000, time.Hour: 13_600, math.MaxInt64: 31_546_000} {
		if got := meta.RebuildMargin(age); got != want {
			t.Errorf("after %v: %d, want %d", age, got, want)
		}
	}
}

func TestRebuiltSince(t *testing.T) {
	p := &meta.Partition{LeaderEpoch: 3 + meta.RebuildMargin(0)}
	if !p.RebuiltSince(3) || p.RebuiltSince(p.LeaderEpoch-1000) {
		t.Error("RebuiltSince does not distinguish a rebuild from ordinary elections")
	}
}
