package replica

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
)

// fencedBrokers shows all brokers as fenced, or all as live.
type fencedBrokers bool

func (f fencedBrokers) Broker(id meta.NodeID) *meta.Broker {
	return &meta.Broker{ID: id, Fenced: bool(f)}
}

func TestRecovery_CopiesFromTheMostCompleteLog(t *testing.T) {
	state := &meta.Partition{Leader: 1, Replicas: []meta.NodeID{1, 2, 3}}
	for name, c := range map[string]struct {
		logs [3]Position
		want meta.NodeID
	}{
		"equal":                {[3]Position{{0, 5, 1}, {0, 5, 1}, {0, 4, 1}}, meta.NoNode},
		"longest":              {[3]Position{{0, 5, 1}, {0, 7, 1}, {0, 6, 1}}, 2},
		"epoch before length":  {[3]Position{{0, 5, 1}, {0, 9, 1}, {0, 4, 2}}, 3},
		"everything lost":      {[3]Position{{0, 0, -1}, {0, 0, -1}, {0, 1, 0}}, 3},
		"emptied by retention": {[3]Position{{9, 9, -1}, {0, 5, 1}, {0, 9, 2}}, meta.NoNode},
	} {
		r := NewRecovery(time.Time{}, true)
		r.OnFetch(2, c.logs[1])
		r.OnFetch(3, c.logs[2])
		if got := r.Plan(&View{}, state, c.logs[0]); got.Source != c.want || got.Done != (c.want == meta.NoNode) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestRecovery_WaitsAreBounded(t *testing.T) {
	state := &meta.Partition{Leader: 1, Replicas: []meta.NodeID{1, 2}}
	at := func(seconds int64, fenced bool) *View {
		return &View{Now: time.Unix(seconds, 0), MaxLag: 30 * time.Second, Brokers: fencedBrokers(fenced)}
	}
	for _, c := range []struct {
		seconds                  int64
		lastLeader, fenced, done bool
	}{{30, true, true, false}, {31, true, true, true}, {0, false, true, true}, {30, false, false, false}} {
		got := NewRecovery(time.Unix(0, 0), c.lastLeader).Plan(at(c.seconds, c.fenced), state, Position{})
		if got.Done != c.done || len(got.Unheard) != 1 {
			t.Errorf("%+v: %+v", c, got)
		}
	}
	r := NewRecovery(time.Unix(0, 0), true)
	r.OnFetch(2, Position{LogEnd: 9})
	if r.OnCopy(at(40, false), 2, true) || r.OnCopy(at(70, false), 2, false) || r.Plan(at(99, false), state, Position{}).Done {
		t.Error("a source that made progress was given up")
	}
	if !r.OnCopy(at(99, false), 2, false) || !r.Plan(at(99, false), state, Position{}).Done {
		t.Error("a failing source was not given up")
	}
}
