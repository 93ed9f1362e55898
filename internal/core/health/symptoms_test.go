package health

import (
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
)

func TestSymptoms_CountEachPartitionOnce(t *testing.T) {
	c := &Cluster{Brokers: []*Broker{{ID: 1}}, Topics: []Topic{{Name: "t", MinISR: 2, Partitions: []*meta.Partition{
		{Leader: meta.NoNode, Replicas: []meta.NodeID{2, 3}},
		{Leader: meta.NoNode, Replicas: []meta.NodeID{3}},
		{Leader: 1, Replicas: []meta.NodeID{1, 2, 3}, ISR: []meta.NodeID{1}},
	}}}}
	var got []string
	for _, s := range Symptoms(c.Findings(nil), c.Topics) {
		got = append(got, string(s.Name)+" at "+s.Where)
	}
	want := []string{"partition-offline at t-0, t-1", "under-replicated at t-2", "under-min-isr at t-2"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	c.Topics[0].MinISR = 1
	if again := Symptoms(TopicFindings(c.Topics), c.Topics); len(again) > 0 {
		t.Errorf("findings without a cause are repeated: %v", again)
	}
}

func TestAdvisoryWarnings(t *testing.T) {
	for kind, want := range map[GapKind]bool{Denied: true, DeniedMirrors: true, DeniedQuorum: true, Failed: false} {
		if f := (Gap{Kind: kind}).Finding(""); f.Advisory != want || f.Severity != Warning {
			t.Errorf("gap %d: %+v", kind, f)
		}
	}
	for percent, want := range map[int64]bool{4: false, 5: true, 9: true} {
		if f := (Disk{Total: 100 << 30, Free: percent << 30}).LowSpace(); f.Advisory != want {
			t.Errorf("%d%% free: %+v", percent, f)
		}
	}
}
