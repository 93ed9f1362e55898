package replica

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
)

// activeBrokers is the Brokers in which the listed ones are active and all others unknown.
type activeBrokers map[meta.NodeID]bool

func (a activeBrokers) Broker(id meta.NodeID) *meta.Broker {
	if !a[id] {
		return nil
	}
	return &meta.Broker{ID: id}
}

func TestFollowerJoinsOnlyWithTheLeadersLogStart(t *testing.T) {
	v := &View{Now: time.Unix(1, 0), LogStart: 5, LogEnd: 9, HighWatermark: 9, Brokers: activeBrokers{1: true, 2: true}}
	l := NewLeader(v.Now, &meta.Partition{Leader: 1, Replicas: []meta.NodeID{1, 2}, ISR: []meta.NodeID{1}}, 9)
	for _, start := range []batch.Offset{4, 5} {
		l.OnFetch(v, FollowerFetch{Replica: 2, LogStart: start, LogEnd: 9})
		if joins := l.PlanISR(v) != nil; joins != (start == 5) {
			t.Errorf("with log start %d it joins: %v", start, joins)
		}
	}
}

func TestLowWatermarkWaitsForElectableReplicas(t *testing.T) {
	one, both := []meta.NodeID{1}, []meta.NodeID{1, 2}
	for want, states := range map[batch.Offset][]meta.Partition{
		5:  {{ISR: one}},
		-1: {{ISR: both}, {ISR: one, ELR: []meta.NodeID{2}}},
	} {
		for _, state := range states {
			state.Leader, state.Replicas = 1, both
			if got := NewLeader(time.Time{}, &state, 9).LowWatermark(activeBrokers{1: true}, nil, 5); got != want {
				t.Errorf("ISR %v and ELR %v: %d, want %d", state.ISR, state.ELR, got, want)
			}
		}
	}
}

func TestLowWatermarkSkipsAnOfflineReplicaOutsideTheISR(t *testing.T) {
	one, both := []meta.NodeID{1}, []meta.NodeID{1, 2}
	for _, c := range []struct {
		isr  []meta.NodeID
		dir  meta.UUID
		want batch.Offset
	}{{one, meta.DirLost, 5}, {one, meta.DirUnassigned, -1}, {both, meta.DirLost, -1}} {
		l := NewLeader(time.Time{}, &meta.Partition{Leader: 1, Replicas: both, ISR: c.isr}, 9)
		described := &meta.Partition{Replicas: both, Dirs: []meta.UUID{meta.DirUnassigned, c.dir}}
		if got := l.LowWatermark(registrations{2: {ID: 2}}, described, 5); got != c.want {
			t.Errorf("LowWatermark() with the ISR %v and the directory %v = %d; want %d",
				c.isr, c.dir, got, c.want)
		}
	}
}

func TestOnlyTransactionsWithoutBatchesAreForgotten(t *testing.T) {
	p := NewProducers(0)
	for at, id := range []int64{7, 8, 8} {
		v, _ := batch.Build(nil, batch.Meta{BaseOffset: batch.Offset(at), ProducerID: id, Transactional: true},
			[]batch.Record{{}})
		p.Append(v)
	}
	if p.ForgetTransactionsBefore(2); p.LastStable(3, 0) != 1 {
		t.Errorf("the last stable offset is %d", p.LastStable(3, 0))
	}
	if open := p.OpenTransactions(); len(open) != 1 || open[8] != 1 {
		t.Errorf("open transactions: %v", open)
	}
	if p.ForgetTransaction(8); p.LastStable(3, 0) != 3 {
		t.Errorf("without transactions, the last stable offset is %d", p.LastStable(3, 0))
	}
}
