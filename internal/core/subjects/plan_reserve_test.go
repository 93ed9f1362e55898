package subjects

import (
	"math"
	"testing"
	"time"
)

func TestPlanReserveIDs(t *testing.T) {
	start := time.Unix(idClockStart, 0)
	for _, c := range []struct {
		known, context string
		now            time.Time
		want           int32
	}{
		{"a 1 7 A", ".", start, 100_007},
		{"a 0 7 A", ".", start, 100_007},
		{"a 1 7 A, :.x:a 1 9 B", ".x", start, 100_009},
		{"a 1 7 A", ".lost", start, 100_007},
		{":.x:a 1 9 B", ".", start, 100_000},
		{"a 1 7 A", ".", start.Add(1000 * time.Hour), 600_000},
		{"a 1 1 A", ".", start.AddDate(1000, 0, 0), 1 << 30},
		{"a 1 2147483637 A", ".", start, math.MaxInt32 - 5},
	} {
		known, exported := registryWith(t, c.known), new(State)
		s := known.Copy()
		applyMerged(t, s, s.PlanReserveIDs(known, c.now)...)
		applyMerged(t, exported, s.Export()...)
		if got := exported.lastID(c.context); got != c.want {
			t.Errorf("%+v: continues after %d", c, got)
		}
		if len(s.PlanReserveIDs(known, c.now.Add(time.Hour))) > 0 {
			t.Errorf("%+v: a repetition reserves more", c)
		}
		if len(s.PlanReserveIDs(s, c.now)) == 0 {
			t.Errorf("%+v: a second loss reserves nothing", c)
		}
	}
	if empty := new(State); len(empty.PlanReserveIDs(empty, start)) > 0 {
		t.Error("an unused registry does not stay empty")
	}
}

func TestPlanRegisterAbove(t *testing.T) {
	for used, want := range map[int32]int32{7: 100_008, math.MaxInt32: 1<<30 + 100_000} {
		for _, subject := range []string{"a", ":.x:a"} {
			s, r := new(State), Request{Subject: subject}
			r.Text = "text"
			v, records, err := s.PlanRegisterAbove(anyText{}, r, used, time.Unix(idClockStart, 0))
			applyMerged(t, s, records...)
			if err != nil || v.ID != want || s.lastID(".other") != want-1 {
				t.Errorf("%s above %d: %v, %v", subject, used, v, err)
			}
		}
	}
}
