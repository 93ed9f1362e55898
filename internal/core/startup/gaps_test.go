package startup

import (
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

func TestMake_AGapNeedsProof(t *testing.T) {
	type steps = []func(*site)
	oldest, middle := []logdir.Range{{First: 0, Next: 10}}, []logdir.Range{{First: 10, Next: 20}}
	compacted := func(s *site) { s.CleanupPolicy = "compact" }
	expired := func(s *site) {
		withoutSegment(0)(s)
		s.log.FirstEpochStart = s.log.Segments[0].Base
		s.dirs[0].StartOffsets = map[ident.TopicPartition]batch.Offset{t0: 0}
	}
	killedInRetention := func(s *site) {
		s.CleanupPolicy, s.log.HasExpiredSegments, s.dirs[0].Clean, s.dirs[0].SameBoot = "delete", true, false, true
	}
	saved := func(gaps []logdir.Range) func(*site) { return func(s *site) { s.log.Gaps = gaps } }
	for name, c := range map[string]struct {
		steps steps
		want  []logdir.Range
	}{
		"a follower's retention":  {steps{expired}, nil},
		"killed during retention": {steps{withoutSegment(0), killedInRetention}, nil},
		"the epoch file":          {steps{withoutSegment(0)}, oldest},
		"an earlier start":        {steps{expired, saved(oldest)}, oldest},
		"expired since":           {steps{expired, expired, saved(oldest)}, nil},
		"compaction":              {steps{withoutSegment(1), compacted}, nil},
		"compacted, but known":    {steps{withoutSegment(1), compacted, saved(middle)}, middle},
		"restored":                {steps{saved(slices.Concat(oldest, middle))}, nil},
	} {
		s := newSite()
		for _, step := range c.steps {
			step(s)
		}
		plan := s.plan(t)
		if got := RangesOf(plan.Missing[t0]); !slices.Equal(got, c.want) || len(plan.Findings) != len(c.want) {
			t.Errorf("%s: gaps %v, because of %+v", name, got, plan.Findings)
		}
		if saves := len(plan.Dirs[0].GapsChanged) > 0; saves == slices.Equal(s.log.Gaps, c.want) {
			t.Errorf("%s: saves the gaps: %v", name, saves)
		}
	}
}

func TestMake_FindsGapsOfLogsThatTheMetadataMayAssignLater(t *testing.T) {
	oldest := []logdir.Range{{First: 0, Next: 10}}
	newID := meta.UUID{8}
	for name, c := range map[string]struct {
		step func(*site)
		want []logdir.Range
	}{
		"an outdated copy":  {func(*site) {}, oldest},
		"created again":     {func(s *site) { s.dirs[0].Folders, s.dirs[1].Folders[0].Topic = nil, "t" }, oldest},
		"a deleted topic":   {func(s *site) { s.Deleted = map[meta.UUID]bool{newID: true} }, nil},
		"complete metadata": {func(s *site) { s.IsAuthoritative = true }, nil},
	} {
		s := newSite()
		f := s.addFolder(1, 30)
		f.Topic, f.TopicID, f.Segments = "new", newID, f.Segments[1:]
		c.step(s)
		if got := RangesOf(s.plan(t).Missing[f.TopicPartition]); !slices.Equal(got, c.want) {
			t.Errorf("%s: gaps %v; want %v", name, got, c.want)
		}
	}
}

func TestMake_AGapThatApacheMayHaveServedIsAccepted(t *testing.T) {
	for name, c := range map[string]struct {
		segment      int
		orphans      []batch.Offset
		byApache     bool
		wantAccepted bool
	}{
		"the oldest":             {0, nil, true, true},
		"in the middle":          {1, nil, true, true},
		"its index is left":      {0, []batch.Offset{0}, true, false},
		"Kalda has used it last": {0, nil, false, false},
	} {
		s := newSite()
		withoutSegment(c.segment)(s)
		s.log.OrphanIndexes, s.dirs[0].LastUsedByApache = c.orphans, c.byApache
		plan := s.plan(t)
		gap, finding := plan.Missing[t0][0], plan.Findings[0]
		if gap.Accepted != c.wantAccepted || finding.Accepted != c.wantAccepted {
			t.Errorf("%s: gap %+v, finding %+v; want accepted: %v", name, gap, finding, c.wantAccepted)
		}
	}
}

func TestAddGaps_JudgesAGapThatGrowsAnew(t *testing.T) {
	lost := func(first, next batch.Offset) Gap {
		return Gap{First: first, Next: next, Lost: true}
	}
	got := AddGaps([]Gap{lost(10, 20), lost(50, 60)}, []logdir.Range{{First: 0, Next: 20}, {First: 30, Next: 40}})
	want := []Gap{{Next: 20}, {First: 30, Next: 40}, lost(50, 60)}
	if !slices.Equal(got, want) {
		t.Errorf("AddGaps() = %+v; want %+v", got, want)
	}
}

func TestMake_ReinstatesTheFolderOfAnUnfinishedRepair(t *testing.T) {
	copying := func(end batch.Offset, epoch batch.Epoch) func(*site) {
		return func(s *site) {
			s.addFolder(0, end).LastEpoch = epoch
			s.dirs[0].RecoveryPoints[t0], s.dirs[0].LostLogs = end, map[ident.TopicPartition]bool{t0: true}
		}
	}
	for name, c := range map[string]struct {
		step func(*site)
		want int
	}{
		"a crash between the renames": {func(s *site) { s.dirs[0].Clean = false }, 1},
		"a partial copy":              {copying(10, 0), 1},
		"a complete copy":             {copying(30, 0), 0},
		"an unclean election":         {copying(10, 1), 0},
		"a replica that came back":    {func(s *site) { s.addFolder(0, 10) }, 0},
	} {
		s := newSite()
		s.log.State = logdir.FolderStray
		s.log.Path = logdir.ReplacedFolder{TopicID: s.log.TopicID, End: 30}.Name(t0)
		c.step(s)
		if plan := s.plan(t); len(plan.Dirs[0].Reinstated) != c.want || c.want > 0 && len(plan.Findings) != 1 {
			t.Errorf("%s: the plan reinstates %d folders with the findings %+v; want %d, and one finding if any",
				name, len(plan.Dirs[0].Reinstated), plan.Findings, c.want)
		}
	}
}
