package meta

import (
	"bytes"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// plannerBeforeHandOver has a partition that broker 1 leads. Broker 3 is out of sync.
func plannerBeforeHandOver() *Planner {
	p := &Planner{Image: Empty(), Rules: &Rules{MinISR: 2, Unclean: true}}
	var recs [][]byte
	for _, r := range []record.Metadata{
		&record.FeatureLevel{Name: FeatureMetadata, Level: LatestMetadataVersion},
		&record.RegisterBroker{BrokerID: 1},
		&record.RegisterBroker{BrokerID: 2},
		&record.RegisterBroker{BrokerID: 3},
		&record.Topic{Name: "t", TopicID: UUID{1}},
		&record.Partition{
			TopicID: UUID{1}, Leader: 1, Replicas: []NodeID{1, 3, 2}, ISR: []NodeID{1, 2}, Directories: make([]UUID, 3),
		},
	} {
		recs = append(recs, record.AppendMetadata(nil, r, r.Latest()))
	}
	return p.afterApplying(recs)
}

func TestHandOver_ElectsOnlyAnInSyncSuccessorAndOnlyOnce(t *testing.T) {
	for _, c := range []struct {
		successors, isr []NodeID
		leader          NodeID
		first, second   kerr.Code
	}{
		{[]NodeID{3, 2}, []NodeID{1, 2}, 2, kerr.NewLeaderElected, kerr.NewLeaderElected},
		{[]NodeID{1, 3, 9}, []NodeID{1}, 1, kerr.None, kerr.OperationNotAttempted},
	} {
		p := plannerBeforeHandOver()
		in := &ISRChange{Topic: UUID{1}, ISR: []NodeID{1}, Epochs: []int64{-1}, Successors: c.successors}
		recs, first := p.AlterPartition(1, in)
		p = p.afterApplying(recs)
		recs, second := p.AlterPartition(1, in)
		if first.Code != c.first || second.Code != c.second || len(recs) > 0 {
			t.Errorf("%v: %v, then %v with %d records", c.successors, first.Code, second.Code, len(recs))
		}
		if got := p.Image.Topic("t").Partition(0); got.Leader != c.leader || !slices.Equal(got.ISR, c.isr) {
			t.Errorf("with the successors %v, the partition is %+v; want the leader %d and the ISR %v",
				c.successors, got, c.leader, c.isr)
		}
		p.Unreachable = []NodeID{1}
		if len(p.ElectPreferredLeaders(1)) > 0 {
			t.Error("an unreachable broker wins a preferred election")
		}
	}
}

func TestHandOver_AnUnreachableBrokerIsTheLastChoice(t *testing.T) {
	p := plannerBeforeHandOver()
	p.Unreachable = []NodeID{1, 2}
	for want, replicas := range map[NodeID][]NodeID{3: {1, 2, 3}, 2: {9, 2, 1}, NoNode: {9}} {
		if got := p.chooseLeader(replicas, p.isActive); got != want {
			t.Errorf("%v: broker %d leads, want %d", replicas, got, want)
		}
	}
}

func FuzzDecodeIDs(f *testing.F) {
	f.Add([]byte{0, 0, 0, 1, 255, 255, 255, 255})
	f.Add([]byte{1})
	f.Fuzz(func(t *testing.T, value []byte) {
		if ids := DecodeIDs(value); len(value)%4 == 0 && !bytes.Equal(EncodeIDs(ids), value) {
			t.Fatalf("%x decodes to %v", value, ids)
		}
	})
}
