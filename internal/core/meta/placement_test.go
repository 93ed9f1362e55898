package meta_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/record"
)

// imageWithTwoRacks returns an image in which broker i is in the rack racks[i], and is fenced if fenced[i] is
// set.
func imageWithTwoRacks(t *rapid.T, racks, fenced []bool) *meta.Image {
	var recs [][]byte
	put := func(m record.Metadata, v int16) { recs = append(recs, record.AppendMetadata(nil, m, v)) }
	put(&record.FeatureLevel{Name: meta.FeatureMetadata, Level: 33}, 0)
	for i := range racks {
		rack := fmt.Sprint(racks[i])
		put(&record.RegisterBroker{BrokerID: meta.NodeID(i), Rack: &rack, Fenced: fenced[i]}, 4)
	}
	img, _, err := meta.Empty().Apply(0, 1, 0, recs)
	if err != nil {
		t.Fatal(err)
	}
	return img
}

// A partition's replicas are distinct, are spread evenly over both racks, and are led by an unfenced broker.
// If no broker is fenced, all lead equally many partitions.
func TestPlacement(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 6).Draw(t, "per rack")
		racks, fenced := make([]bool, 2*n), make([]bool, 2*n)
		for i := range racks {
			racks[i] = i%2 == 1
		}
		someFenced := rapid.Bool().Draw(t, "fence some")
		for i := range fenced {
			fenced[i] = someFenced && i > 0 && rapid.Bool().Draw(t, "fenced")
		}
		rf := rapid.IntRange(1, 2*n).Draw(t, "rf")
		seed := rapid.Uint64().Draw(t, "seed")
		p := &meta.Planner{
			Image: imageWithTwoRacks(t, racks, fenced), Rules: &meta.Rules{}, Rand: rand.New(rand.NewPCG(seed, 1)),
		}
		partitions := 2 * n * 10
		recs, res := p.CreateTopics([]meta.NewTopic{{
			Name: "t", Partitions: int32(partitions), ReplicationFactor: int16(rf),
		}})
		if !res[0].OK() {
			t.Fatal(res[0])
		}
		img, _, err := p.Image.Apply(100, 1, 0, recs)
		if err != nil {
			t.Fatal(err)
		}
		leaders := make([]int, 2*n)
		for _, part := range img.Topic("t").Partitions {
			checkReplicas(t, part, racks, fenced)
			leaders[part.Leader]++
		}
		if !someFenced && (slices.Max(leaders) > 10 || slices.Min(leaders) < 10) {
			t.Fatal("leaderships per broker are uneven:", leaders)
		}
	})
}

func TestEachTopicOfARequestHasEvenLeaders(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rackCount := rapid.IntRange(1, 2).Draw(t, "racks")
		racks := make([]bool, rackCount*rapid.IntRange(2, 5).Draw(t, "per rack"))
		for i := range racks {
			racks[i] = i%rackCount == 1
		}
		p := &meta.Planner{
			Image: imageWithTwoRacks(t, racks, make([]bool, len(racks))), Rules: &meta.Rules{},
			Rand: rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 1)),
		}
		var topics []meta.NewTopic
		for i, n := range rapid.SliceOfN(rapid.Int32Range(1, 25), 2, 20).Draw(t, "partitions") {
			topics = append(topics,
				meta.NewTopic{Name: fmt.Sprint("t", i), Partitions: n, ReplicationFactor: int16(1 + i%2)})
		}
		recs, _ := p.CreateTopics(topics)
		img, _, err := p.Image.Apply(100, 1, 0, recs)
		if err != nil {
			t.Fatal(err)
		}
		for _, topic := range topics {
			leaders := make([]int, len(racks))
			for _, part := range img.Topic(topic.Name).Partitions {
				leaders[part.Leader]++
			}
			if slices.Max(leaders)-slices.Min(leaders) > 1 {
				t.Fatalf("%s has the leaders %v", topic.Name, leaders)
			}
		}
	})
}

func checkReplicas(t *rapid.T, p *meta.Partition, racks, fenced []bool) {
	seen, inRack := map[meta.NodeID]bool{}, map[bool]int{}
	for _, r := range p.Replicas {
		if seen[r] {
			t.Fatal("a replica appears twice:", p.Replicas)
		}
		seen[r] = true
		inRack[racks[r]]++
		if slices.Contains(p.ISR, r) == fenced[r] {
			t.Fatal("the ISR is not the unfenced replicas:", p)
		}
	}
	if fenced[p.Leader] || p.Leader != p.Replicas[0] {
		t.Fatal("the leader is fenced or is not the first replica:", p)
	}
	if d := inRack[true] - inRack[false]; len(p.Replicas) > 1 && (d < -1 || d > 1) {
		t.Fatal("the racks are used unevenly:", p.Replicas)
	}
}

// An abort undoes the changes of an open metadata transaction, both in the image and in the delta.
func TestTransactionAborts(t *testing.T) {
	enc := func(ms ...record.Metadata) (out [][]byte) {
		for _, m := range ms {
			out = append(out, record.AppendMetadata(nil, m, 0))
		}
		return out
	}
	a, b := meta.UUID{1}, meta.UUID{2}
	img, d, err := meta.Empty().Apply(0, 1, 0, enc(
		&record.Topic{Name: "a", TopicID: a}, &record.BeginTransaction{}, &record.Topic{Name: "b", TopicID: b}))
	if err != nil || !img.InTransaction() || len(d.Topics) != 2 {
		t.Fatal(err, d)
	}
	if got := slices.Collect(img.Snapshot()); len(got) != 1 || !bytes.Contains(got[0], a[:]) {
		t.Error("a snapshot must not see an open transaction", got)
	}
	aborted, d, err := img.Apply(3, 1, 0, enc(&record.RemoveTopic{TopicID: a}, &record.AbortTransaction{}))
	if err != nil || len(d.Topics) != 1 || len(d.Deleted) != 0 {
		t.Error(err, d)
	}
	if aborted.Topic("a") == nil || aborted.Topic("b") != nil {
		t.Error("the abort did not restore the topics from before the transaction")
	}
	ended, d, err := img.Apply(3, 1, 0, enc(&record.EndTransaction{}))
	if err != nil || ended.InTransaction() || ended.Topic("b") == nil || len(d.Topics) != 2 {
		t.Error(err, d)
	}
	if img.Topic("a") == nil || !img.InTransaction() {
		t.Error("applying records changed the earlier image")
	}
}
