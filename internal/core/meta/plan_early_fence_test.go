package meta_test

import (
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/record"
)

func TestMayFenceEarlyUnlessAnUncleanElectionCouldFollow(t *testing.T) {
	type ids = []meta.NodeID
	for name, tc := range map[string]struct {
		replicas, isr ids
		unclean, want bool
	}{
		"the last in-sync replica":  {ids{1, 2}, ids{1}, true, false},
		"clean elections only":      {ids{1, 2}, ids{1}, false, true},
		"another is in sync":        {ids{1, 2}, ids{1, 2}, true, true},
		"only another is in sync":   {ids{1, 2}, ids{2}, true, true},
		"there is no other replica": {ids{1}, ids{1}, true, true},
	} {
		p := &meta.Planner{Image: imageWithISR(t, tc.replicas, tc.isr), Rules: &meta.Rules{Unclean: tc.unclean}}
		if p.MayFenceEarly(1) != tc.want {
			t.Errorf("%s: got %t", name, !tc.want)
		}
	}
}

func TestLeavesISROnlyTo(t *testing.T) {
	type ids = []meta.NodeID
	for name, tc := range map[string]struct {
		isr  ids
		want bool
	}{
		"only the others remain": {ids{1, 2, 3}, true},
		"another remains":        {ids{1, 2, 4}, false},
		"the last member":        {ids{1}, false},
		"not a member":           {ids{2, 3}, false},
	} {
		if imageWithISR(t, ids{1, 2, 3, 4}, tc.isr).LeavesISROnlyTo(1, ids{2, 3}) != tc.want {
			t.Errorf("%s: got %t", name, !tc.want)
		}
	}
}

func TestMayRegisterEarlyUnlessOnlySilentBrokersWouldRemain(t *testing.T) {
	type ids = []meta.NodeID
	silent := func(id meta.NodeID) bool { return id != 3 }
	running := func(id meta.NodeID) bool { return id == 3 }
	catchesUp := map[string]meta.FeatureRange{meta.FeatureCatchUp: {Max: 1}}
	for name, tc := range map[string]struct {
		isr      ids
		features map[string]meta.FeatureRange
		want     bool
	}{
		"the other is silent":      {ids{1, 2}, catchesUp, false},
		"one other is alive":       {ids{1, 2, 3}, catchesUp, true},
		"the last in-sync replica": {ids{1}, catchesUp, true},
		"not in sync":              {ids{2, 4}, catchesUp, true},
		"it would not catch up":    {ids{1, 2}, nil, true},
	} {
		p := &meta.Planner{Image: imageWithISR(t, ids{1, 2, 3, 4}, tc.isr)}
		if p.MayRegisterEarly(&meta.Broker{ID: 1, Features: tc.features}, running, silent) != tc.want {
			t.Errorf("%s: got %t", name, !tc.want)
		}
	}
}

func TestMayRegisterEarlyUnlessASilentBrokerWouldJoinTheELR(t *testing.T) {
	type ids = []meta.NodeID
	silent := func(id meta.NodeID) bool { return id == 2 }
	running := func(id meta.NodeID) bool { return id == 4 }
	restarted := &meta.Broker{ID: 1, Features: map[string]meta.FeatureRange{meta.FeatureCatchUp: {Max: 1}}}
	for name, tc := range map[string]struct {
		isr  ids
		want bool
	}{
		"one other is waiting":        {ids{1, 2, 3}, false},
		"two others are waiting":      {ids{1, 2, 3, 5}, true},
		"one other is running":        {ids{1, 2, 4}, true},
		"the silent one joins anyway": {ids{1, 2}, true},
	} {
		img, _, err := imageWithISR(t, ids{1, 2, 3, 4, 5}, tc.isr).Apply(2, 1, 0,
			encode(&record.FeatureLevel{Name: meta.FeatureELR, Level: 1}))
		if err != nil {
			t.Fatal(err)
		}
		p := &meta.Planner{Image: img, Rules: &meta.Rules{MinISR: 2}}
		if p.MayRegisterEarly(restarted, running, silent) != tc.want {
			t.Errorf("%s: got %t", name, !tc.want)
		}
	}
}

func TestMayRegisterEarlyWithoutAnOldDirectory(t *testing.T) {
	one, two := meta.UUID{1, 1}, meta.UUID{2, 2}
	img := imageWithISR(t, []meta.NodeID{1, 2}, []meta.NodeID{1, 2})
	img, _, err := img.Apply(2, 1, 0, encode(&record.RegisterBroker{BrokerID: 1, LogDirs: []meta.UUID{one, two}}))
	if err != nil {
		t.Fatal(err)
	}
	p := &meta.Planner{Image: img}
	running, silent := func(meta.NodeID) bool { return false }, func(meta.NodeID) bool { return true }
	b := &meta.Broker{ID: 1, Features: map[string]meta.FeatureRange{meta.FeatureCatchUp: {Max: 1}}}
	for want, dirs := range map[bool][]meta.UUID{false: {two, one}, true: {one}} {
		if b.LogDirs = dirs; p.MayRegisterEarly(b, running, silent) != want {
			t.Errorf("directories %v: got %t", dirs, !want)
		}
	}
}

func imageWithISR(t *testing.T, replicas, isr []meta.NodeID) *meta.Image {
	id := meta.UUID{1}
	img, _, err := meta.Empty().Apply(0, 1, 0, encode(&record.Topic{Name: "t", TopicID: id},
		&record.Partition{TopicID: id, Replicas: replicas, ISR: isr, Leader: isr[0]}))
	if err != nil {
		t.Fatal(err)
	}
	return img
}
