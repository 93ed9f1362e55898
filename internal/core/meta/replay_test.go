package meta_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/record"
)

func encode(ms ...record.Metadata) (out [][]byte) {
	for _, m := range ms {
		out = append(out, record.AppendMetadata(nil, m, m.Latest()))
	}
	return out
}

// A record that contradicts the image stops the replay. Skipping it would produce a state that the log does
// not describe.
func TestReplayRefusesInconsistentRecords(t *testing.T) {
	id, other := meta.UUID{1}, meta.UUID{2}
	part := func(n int32, dirs int) *record.Partition {
		return &record.Partition{
			PartitionID: n, TopicID: id, Replicas: []meta.NodeID{1, 2}, ISR: []meta.NodeID{1}, Leader: 1,
			Directories: make([]meta.UUID, dirs),
		}
	}
	img, _, err := meta.Empty().Apply(0, 1, 0, encode(
		&record.RegisterBroker{BrokerID: 1, BrokerEpoch: 5}, &record.Topic{Name: "t", TopicID: id}, part(0, 2)))
	if err != nil {
		t.Fatal(err)
	}
	before := slices.Collect(img.Snapshot())
	change := func(topic meta.UUID, n int32) *record.PartitionChange {
		return &record.PartitionChange{TopicID: topic, PartitionID: n, Leader: record.NoLeaderChange}
	}
	tooManyDirs := change(id, 0)
	tooManyDirs.Directories = make([]meta.UUID, 3)
	for what, m := range map[string]record.Metadata{
		"a duplicate topic name":           &record.Topic{Name: "t", TopicID: other},
		"a duplicate topic id":             &record.Topic{Name: "u", TopicID: id},
		"no such topic to remove":          &record.RemoveTopic{TopicID: other},
		"a partition of an unknown topic":  &record.Partition{TopicID: other},
		"a partition after a gap":          part(3, 2),
		"too few directories":              part(1, 1),
		"a change of an unknown topic":     change(other, 0),
		"a change of an unknown partition": change(id, 1),
		"a change to too many directories": tooManyDirs,
		"the ELR of an unknown topic":      &record.ClearELR{TopicName: "u"},
		"no such broker":                   &record.UnregisterBroker{BrokerID: 2, BrokerEpoch: 5},
		"a broker of another epoch":        &record.BrokerRegistrationChange{BrokerID: 1, BrokerEpoch: 4, Fenced: 1},
		"no such controller":               &record.UnregisterController{ControllerID: 1},
		"no transaction to end":            &record.EndTransaction{},
		"no transaction to abort":          &record.AbortTransaction{},
	} {
		if _, _, err := img.Apply(3, 1, 0, encode(m)); !errors.Is(err, meta.ErrReplay) {
			t.Errorf("%s: Apply() = %v; want ErrReplay", what, err)
		}
		if _, _, err := img.FromSnapshot(3, 1, 0, slices.Values(append(slices.Clone(before), encode(m)...))); err == nil {
			t.Errorf("%s: accepted in a snapshot", what)
		}
	}
	if _, _, err := img.Apply(3, 1, 0, encode(&record.BeginTransaction{}, &record.BeginTransaction{})); err == nil {
		t.Error("a transaction inside a transaction was accepted")
	}
	if !slices.EqualFunc(slices.Collect(img.Snapshot()), before, bytes.Equal) {
		t.Error("the image changed")
	}
}

// The merged deltas of the batches of Apache's log equal the delta of the whole log. A snapshot that is read
// only in part yields a prefix of its records.
func TestDeltasAddUp(t *testing.T) {
	var all [][]byte
	img, sum := meta.Empty(), (*meta.Delta)(nil)
	for _, b := range readGolden(t, "00000000000000000000.log.bin") {
		next, d, err := img.Apply(int64(len(all)), 1, 0, b.recs)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b.recs...)
		if img = next; img.InTransaction() {
			continue // Its changes are in the delta of the batch that ends the transaction.
		}
		if sum == nil {
			sum = d
		} else {
			sum.Merge(d)
		}
	}
	_, whole, err := meta.Empty().Apply(0, 1, 0, all)
	if err != nil || sum.Empty() {
		t.Fatal(err, sum)
	}
	names := func(ts []*meta.Topic) (out []string) {
		for _, t := range ts {
			out = append(out, t.Name)
		}
		return out
	}
	if diff := cmp.Diff(names(whole.Deleted), names(sum.Deleted)); diff != "" {
		t.Error(diff)
	}
	whole.Deleted, sum.Deleted = nil, nil
	if diff := cmp.Diff(whole, sum); diff != "" {
		t.Error(diff)
	}
	records := slices.Collect(img.Snapshot())
	for n := range records {
		var some [][]byte
		for r := range img.Snapshot() {
			if some = append(some, r); len(some) > n {
				break
			}
		}
		if !slices.EqualFunc(some, records[:n+1], bytes.Equal) {
			t.Fatalf("the first %d records of the snapshot differ", n+1)
		}
	}
}
