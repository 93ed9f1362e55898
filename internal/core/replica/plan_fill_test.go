package replica

import (
	"testing"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

var tenToTwenty = logdir.Range{First: 10, Next: 20}

func TestPlanFill(t *testing.T) {
	served := func(from batch.Offset) RangeAnswer { return RangeAnswer{State: RangeServed, From: from, InSync: true} }
	lacked := func(until batch.Offset) RangeAnswer { return RangeAnswer{State: RangeLacked, From: until} }
	type answers = []RangeAnswer
	for name, c := range map[string]struct {
		compacted bool
		answers   answers
		want      Fill
	}{
		"no other replica":        {false, nil, Fill{FillLost, -1, 20}},
		"the second has it":       {false, answers{lacked(20), served(8)}, Fill{FillCopy, 1, 10}},
		"one is silent":           {false, answers{served(15), {}}, Fill{FillWait, 0, 15}},
		"one is given up":         {false, answers{{Removing: true}}, Fill{FillLost, -1, 20}},
		"given up, but in sync":   {false, answers{{Removing: true, InSync: true}}, Fill{FillWait, -1, 20}},
		"one has other records":   {false, answers{{State: RangeDiffers}}, Fill{FillWait, -1, 20}},
		"a part is lost":          {false, answers{served(17), lacked(14)}, Fill{FillLost, -1, 14}},
		"one was wiped":           {false, answers{{State: RangeBeyond}}, Fill{FillLost, -1, 20}},
		"the least compacted":     {true, answers{served(17), served(12)}, Fill{FillCopy, 1, 12}},
		"compacted away":          {true, answers{served(25), {}}, Fill{FillCompacted, -1, 20}},
		"a loss is no compaction": {true, answers{lacked(20)}, Fill{FillLost, -1, 20}},
	} {
		if got := PlanFill(tenToTwenty, c.compacted, c.answers); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestOnlyTheLeaderEndsARebuiltLog(t *testing.T) {
	for _, c := range []struct {
		answer           RangeAnswer
		highWatermark    batch.Offset
		diverges, better bool
	}{
		{RangeAnswer{State: RangeBeyond, Leader: true}, 15, true, false},
		{RangeAnswer{State: RangeBeyond, InSync: true}, 10, false, true},
		{RangeAnswer{State: RangeDiffers, Leader: true}, 10, true, false},
		{RangeAnswer{State: RangeDiffers, Leader: true}, 11, false, false},
		{RangeAnswer{State: RangeLacked, Leader: true, InSync: true}, 10, false, false},
		{RangeAnswer{State: RangeServed, From: 19, InSync: true}, 10, false, true},
		{RangeAnswer{State: RangeServed, From: 20, InSync: true}, 10, false, false},
	} {
		answers := []RangeAnswer{c.answer}
		if LeaderDiverges(tenToTwenty, c.highWatermark, answers) != c.diverges ||
			HasBetterLeader(tenToTwenty, answers) != c.better {
			t.Errorf("%+v: LeaderDiverges() = %v and HasBetterLeader() = %v; want %v and %v",
				c, LeaderDiverges(tenToTwenty, c.highWatermark, answers), HasBetterLeader(tenToTwenty, answers), c.diverges, c.better)
		}
	}
}

func TestOfferedBatch_IsOriginal(t *testing.T) {
	for offered, want := range map[OfferedBatch]bool{
		{Epoch: 3, LocalEpoch: 3}:                                true,
		{Epoch: -1, LocalEpoch: -1}:                              false,
		{Epoch: 3, LocalEpoch: 2, InSync: true}:                  false,
		{Epoch: 3, LocalEpoch: 2, Committed: true}:               false,
		{Epoch: 3, LocalEpoch: 2, Committed: true, InSync: true}: true,
		{Epoch: 3, LocalEpoch: -1, Committed: true}:              true,
	} {
		if offered.IsOriginal() != want {
			t.Errorf("%+v: want %v", offered, want)
		}
	}
}
