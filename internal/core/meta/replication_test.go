package meta_test

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/record"
)

// A migration from ZooKeeper writes partitions in hash order, over several batches of one transaction.
func TestReplayPartitionsOutOfOrder(t *testing.T) {
	id := meta.UUID{1}
	all := []record.Metadata{&record.BeginTransaction{}, &record.Topic{Name: "t", TopicID: id}}
	for _, n := range rand.New(rand.NewPCG(1, 1)).Perm(50) {
		all = append(all, &record.Partition{
			TopicID: id, PartitionID: int32(n), Replicas: []meta.NodeID{1}, LeaderEpoch: int32(n),
		})
	}
	all = append(all, &record.ZkMigrationState{State: 1}, &record.EndTransaction{})
	replay := func(records []record.Metadata) (img *meta.Image, err error) {
		img = meta.Empty()
		for batch := range slices.Chunk(encode(records...), 7) {
			if img, _, err = img.Apply(img.Offset+1, 1, 0, batch); err != nil {
				return nil, err
			}
		}
		return img, nil
	}
	img, err := replay(all)
	if err != nil {
		t.Fatal(err)
	}
	for n := range int32(50) {
		if p := img.Topic("t").Partition(n); p == nil || p.LeaderEpoch != n {
			t.Errorf("partition %d is %+v", n, p)
		}
	}
	gap := slices.DeleteFunc(all, func(m record.Metadata) bool {
		p, ok := m.(*record.Partition)
		return ok && p.PartitionID == 20
	})
	if _, err := replay(gap); !errors.Is(err, meta.ErrReplay) {
		t.Errorf("a transaction that ends without partition 20: %v", err)
	}
}

func TestGrowReplicas(t *testing.T) {
	id := meta.UUID{1}
	all := []record.Metadata{&record.Topic{Name: "t", TopicID: id}}
	racks := []string{"a", "a", "b", "b", "c", "c"}
	for n := range racks {
		all = append(all, &record.RegisterBroker{BrokerID: meta.NodeID(n), Rack: &racks[n], Fenced: n == 5})
	}
	for n := range int32(12) {
		all = append(all, &record.Partition{TopicID: id, PartitionID: n, Replicas: []meta.NodeID{0}})
	}
	all = append(all,
		&record.Partition{TopicID: id, PartitionID: 12, Replicas: []meta.NodeID{5}, Leader: meta.NoNode},
		&record.Partition{TopicID: id, PartitionID: 13, Replicas: []meta.NodeID{0, 1}, Adding: []meta.NodeID{1}})
	img, _, err := meta.Empty().Apply(0, 1, 0, encode(all...))
	if err != nil {
		t.Fatal(err)
	}
	if got := img.GrowReplicas(img.Topic("t"), 1); got != nil {
		t.Errorf("a topic at its factor grows: %v", got)
	}
	var replicas, preferred [6]int
	for _, a := range img.GrowReplicas(img.Topic("t"), 3) {
		preferred[a.Replicas[0]]++
		for _, n := range a.Replicas {
			replicas[n]++
		}
	}
	if replicas != [6]int{12, 0, 6, 6, 12, 0} || preferred != [6]int{3, 0, 3, 3, 3, 0} {
		t.Errorf("replicas by broker %v, preferred leaders %v", replicas, preferred)
	}
}

func TestReviewGrowth(t *testing.T) {
	const unknown, ended = meta.GrowthUnknown, meta.GrowthEnded
	for _, c := range []struct {
		name, replicas string
		brokers        int
		predates       bool
		previous, want meta.Growth
	}{
		{"a lone node", "1", 1, false, unknown, 1},
		{"alone again", "1", 1, false, ended, 1},
		{"a broker joins", "1", 2, false, 1, 1},
		{"a replica was added", "1,2", 3, false, 1, 2},
		{"a replica was removed", "1", 3, true, 2, ended},
		{"moved away", "2", 3, true, 1, ended},
		{"drained earlier", "1", 3, true, ended, ended},
		{"created by hand", "1", 3, false, unknown, ended},
		{"created alone, seen in a cluster", "1", 3, true, unknown, 1},
		{"upgraded halfway", "1,2", 2, true, unknown, 2},
		{"upgraded while a replica is added", "1+2", 3, true, unknown, 2},
		{"upgraded before min.insync.replicas is raised", "1+2,3", 3, true, unknown, 3},
		{"raised above the configuration", "1,2,3+4", 4, true, unknown, ended},
		{"drained under Apache Kafka", "1,2", 3, true, unknown, ended},
		{"created in a cluster", "1,2,3", 3, true, unknown, ended},
	} {
		id := meta.UUID{1}
		part := &record.Partition{TopicID: id, Replicas: parseNodes(strings.ReplaceAll(c.replicas, "+", ","))}
		if _, adding, ok := strings.Cut(c.replicas, "+"); ok {
			part.Adding = parseNodes(adding)
		}
		all := []record.Metadata{&record.Topic{Name: "t", TopicID: id}, part}
		for n := range c.brokers {
			all = append(all, &record.RegisterBroker{BrokerID: meta.NodeID(n + 1)})
		}
		img, _, err := meta.Empty().Apply(0, 1, 0, encode(all...))
		if err != nil {
			t.Fatal(err)
		}
		in := meta.GrowthInput{Self: 1, Previous: c.previous, Factor: 3, MayHaveBeenCreatedAlone: c.predates}
		if got := img.ReviewGrowth(img.Topic("t"), in); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}

func TestReplayApachesMigration(t *testing.T) {
	img := meta.Empty()
	for _, b := range readGolden(t, "migrated.log.bin") {
		var err error
		if img, _, err = img.Apply(b.base, 1, 0, b.recs); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]int{"t": 20, "__consumer_offsets": 50} {
		if got := len(img.Topic(name).Partitions); got != want {
			t.Errorf("%s has %d partitions, want %d", name, got, want)
		}
	}
}
