package replica

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
)

// Clone lets the search branch.
func (l *Leader) Clone() *Leader {
	c := *l
	c.followers = slices.Clone(l.followers)
	return &c
}

// Fingerprint tells the search's leaders apart. It omits times, because the search lets them all expire.
func (l *Leader) Fingerprint() string {
	h := l.handOver
	return fmt.Sprint(l.state.PartitionEpoch, l.epochStart, l.pending, l.followers[0].LogEnd, l.followers[1].LogEnd,
		h.acknowledgedEnd, h.inheritedEnd, h.predecessor, h.declined)
}

// leadUnreached has two uncommitted records, and followers that have been silent for too long.
func leadUnreached(t *testing.T) *leading {
	l := lead(t, 1, 2, 3)
	l.v.MinISR, l.v.HighWatermark, l.v.LogEnd = 2, 10, 12
	l.setWitnesses(true, 2, 3)
	l.pass(31)
	return l
}

func (l *leading) setWitnesses(known bool, ids ...meta.NodeID) {
	l.v.Witnesses = func() ([]meta.NodeID, bool) { return ids, known }
}

func TestHandOver_Successors(t *testing.T) {
	inherit := func(l *leading, leaderEpoch int32) {
		l.v.HighWatermark = 9
		l.SetPredecessor(&meta.Partition{Leader: 3, LeaderEpoch: leaderEpoch})
	}
	for name, c := range map[string]struct {
		change func(*leading)
		want   []meta.NodeID
	}{
		"committed acks=1":    {func(l *leading) { l.AcknowledgeEarly(10) }, []meta.NodeID{2, 3}},
		"uncommitted acks=1":  {func(l *leading) { l.AcknowledgeEarly(11) }, nil},
		"inherited records":   {func(l *leading) { inherit(l, 3) }, []meta.NodeID{3}},
		"unknown predecessor": {func(l *leading) { inherit(l, 2) }, nil},
		"commits alone":       {func(l *leading) { l.v.MinISR = 1 }, nil},
		"slow follower":       {func(l *leading) { l.fetch(2, 10) }, nil},
		"hung followers":      {func(l *leading) { l.setWitnesses(true) }, nil},
		"one witness":         {func(l *leading) { l.setWitnesses(true, 3, 4) }, []meta.NodeID{3}},
	} {
		t.Run(name, func(t *testing.T) {
			l := leadUnreached(t)
			c.change(l)
			if got := l.wantChange(1).Successors; !slices.Equal(got, c.want) {
				t.Errorf("successors %v, want %v", got, c.want)
			}
			if takesWrites := l.AcknowledgeEarly(12); takesWrites != (c.want == nil) {
				t.Errorf("takes acks=1: %t", takesWrites)
			}
		})
	}
}

func TestHandOver_TheWaitForWitnessesIsBounded(t *testing.T) {
	l := leadUnreached(t)
	l.setWitnesses(false)
	l.wantChange()
	l.pass(15)
	l.wantChange(1)
	if l.IsHandingOver() {
		t.Fatal("hands over without a witness")
	}
}

func TestHandOver_ADeclinedOfferIsNotRepeated(t *testing.T) {
	l := leadUnreached(t)
	l.OnISRResult(l.v.Now, l.wantChange(1), ISRResult{Code: kerr.OperationNotAttempted})
	l.pass(1)
	l.wantChange(1)
	if l.IsHandingOver() {
		t.Fatal("hands over again")
	}
}
