package replica

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
)

func TestMinISR_ANewReplicaCountsWhileItMayBeEligible(t *testing.T) {
	type ids = []meta.NodeID
	copying := meta.Partition{Leader: 1, Replicas: ids{1, 2, 3}, Adding: ids{2, 3}, ISR: ids{1}}
	joined, eligible := copying, copying
	joined.ISR = ids{1, 2}
	eligible.ELR, eligible.PartitionEpoch = ids{2}, 1
	if UnderMinISR(&copying, 3) || UnderMinISR(&joined, 3) {
		t.Error("a partial copy stops commits")
	}
	l := NewLeader(time.Time{}, &joined, 0)
	l.pending = &ISRChange{ISR: ids{1}}
	l.OnISRResult(time.Time{}, l.pending, ISRResult{PartitionEpoch: 1, ISR: ids{1}})
	if !UnderMinISR(l.State(), 3) {
		t.Error("the leader commits before it knows the ELR")
	}
	l.Update(time.Time{}, &eligible)
	if !UnderMinISR(l.State(), 3) {
		t.Error("the leader commits without an eligible replica")
	}
}
