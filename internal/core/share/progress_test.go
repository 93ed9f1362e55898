package share

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/record"
)

// Offsets that complete without an acknowledgement are stored once, and again if that write fails.
func TestProgressWithoutAcknowledgementsIsStored(t *testing.T) {
	skip := func(hidden Range) *Partition {
		p := New(0, limits)
		p.Acquire(time.UnixMilli(0), "A", LogRead{Batches: []Batch{{hidden, true}}}, FetchOptions{MaxRecords: 1})
		return p
	}
	expired, chosen := New(0, limits), New(10, limits)
	expired.AdvanceLogStart(10)
	chosen.MarkStartUnstored()
	for name, p := range map[string]*Partition{
		"aborted records":    skip(Range{0, 9}),
		"a gap and a marker": skip(Range{9, 9}),
		"retention":          expired,
		"a chosen start":     chosen,
	} {
		t.Run(name, func(t *testing.T) {
			for _, finish := range []func(*Plan){p.Fail, p.Commit} {
				plan := p.PlanProgress()
				if plan == nil || plan.Start != 10 || plan.DeliveryComplete != 0 {
					t.Fatalf("the plan is %+v", plan)
				}
				wantText(t, p.PlanProgress(), "<nil>")
				finish(plan)
			}
			wantText(t, p.PlanProgress(), "<nil>")
		})
	}
}

// However the last record ends, its own write also counts the commit marker behind it.
func TestTheLastRecordTakesItsMarkerAlong(t *testing.T) {
	for _, how := range []AckType{AckAccept, AckReject, AckRelease} {
		now := time.UnixMilli(0)
		p := New(0, Limits{LockDuration: time.Second, MaxDeliveries: 1, MaxInFlight: 9})
		read := LogRead{Batches: []Batch{{Range{0, 0}, false}, {Range{1, 1}, true}}}
		p.Acquire(now, "A", read, FetchOptions{MaxRecords: 1})
		wantText(t, p.PlanProgress(), "<nil>")
		plan, _ := p.Acknowledge(now, "A", []Ack{ack(0, 0, how)})
		wantText(t, plan.DeliveryComplete, "2")
		p.Commit(plan)
		wantText(t, p.PlanProgress(), "<nil>")
	}
}

func TestLoadAloneStoresNothing(t *testing.T) {
	p := Load(0, []record.ShareBatch{{Last: 9, State: record.ShareArchived}}, Limits{})
	wantText(t, p.PlanProgress(), "<nil>")
}
