package startup

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
	"github.com/kalda/kalda/internal/format/record"
)

var t0 = ident.TopicPartition{Topic: "t"}

// site is broker 1 after a clean stop. The first of its two directories has t-0, with the offsets 0 to 29.
type site struct {
	Input
	dirs []Dir
	log  *logdir.Folder
	isr  []meta.NodeID
}

func newSite() *site {
	s := &site{Self: 1, LogDirs: []string{"/a", "/b"}, isr: []meta.NodeID{1, 2}}
	for i, path := range s.LogDirs {
		s.dirs = append(s.dirs, Dir{
			Survey: &logdir.Survey{Path: path, Clean: true, BrokerEpoch: -1},
			ID:     meta.UUID{byte(i + 1)}, Formatted: true, HoldsPartitions: true,
		})
	}
	s.log = s.addFolder(0, 30)
	s.dirs[0].RecoveryPoints = map[ident.TopicPartition]batch.Offset{t0: 30}
	return s
}

func (s *site) addFolder(dir int, end batch.Offset) *logdir.Folder {
	f := &logdir.Folder{TopicPartition: t0, TopicID: meta.UUID{7}}
	for base := batch.Offset(0); base < end; base += 10 {
		f.Segments = append(f.Segments, logdir.SegmentExtent{Base: base, End: base + 10, Size: 1})
	}
	s.dirs[dir].Folders = append(s.dirs[dir].Folders, f)
	return f
}

func (s *site) plan(t *testing.T) Plan {
	broker := &record.RegisterBroker{BrokerID: 1, LogDirs: []meta.UUID{{1}, {2}}}
	var err error
	s.Image, _, err = meta.Empty().Apply(0, 1, 1, [][]byte{
		record.AppendMetadata(nil, broker, broker.Latest()),
		record.AppendMetadata(nil, &record.Topic{Name: "t", TopicID: meta.UUID{7}}, 0),
		record.AppendMetadata(nil, &record.Partition{TopicID: meta.UUID{7}, Replicas: []meta.NodeID{1, 2}, ISR: s.isr}, 0),
	})
	if err != nil {
		t.Fatal(err)
	}
	plan := Make(s.Input, s.dirs)
	if again := Make(s.Input, s.dirs); !reflect.DeepEqual(plan, again) { //nolint:govet // Both plans share the errors of their input.
		t.Errorf("a second plan differs: %+v", again)
	}
	return plan
}

func lastInISR(s *site) { s.isr = s.isr[:1] }
func liveCopy(s *site)  { s.dirs[0].Clean, s.dirs[0].Copied = false, true }

func withoutSegment(i int) func(*site) {
	return func(s *site) { s.log.Segments = slices.Delete(s.log.Segments, i, i+1) }
}

func TestMake(t *testing.T) {
	type steps = []func(*site)
	compacted := func(s *site) { s.CleanupPolicy = "compact" }
	tiered := func(s *site) { s.MayBeTiered = map[string]bool{"t": true} }
	misplaced := func(s *site) { s.log.Segments[1].Misplaced = true }
	absent := func(s *site) { s.dirs[0].Folders = nil }
	future := func(s *site) { s.log.State = logdir.FolderFuture }
	marked := func(s *site) { s.log.HasSwitchMarker = true }
	longerTwin := func(s *site) { s.addFolder(1, 40) }
	unmounted := func(s *site) { s.dirs = s.dirs[:1] }
	failed := func(s *site) { s.AnyDirFailed = true }
	otherID := func(s *site) { s.log.TopicID[0]++ }
	zooKeeper := func(s *site) { s.ZooKeeper = true }
	for name, c := range map[string]struct {
		steps  steps
		want   Action
		reason string
	}{
		"intact":                    {nil, Open, ""},
		"live copy":                 {steps{liveCopy}, OpenInDoubt, "is a copy"},
		"no oldest segment":         {steps{withoutSegment(0)}, CopyAgain, "0 to 9"},
		"oldest segment is remote":  {steps{withoutSegment(0), tiered}, Open, ""},
		"it would lead without it":  {steps{withoutSegment(0), lastInISR}, CopyAgain, "0 to 9"},
		"retention during a copy":   {steps{withoutSegment(0), lastInISR, liveCopy}, CopyAgain, "0 to 9"},
		"gap":                       {steps{withoutSegment(1)}, CopyAgain, "10 to 19"},
		"gap, last in the ISR":      {steps{withoutSegment(1), lastInISR}, CopyAgain, "10 to 19"},
		"gap from compaction":       {steps{withoutSegment(1), compacted}, Open, ""},
		"stale tiered prefix":       {steps{withoutSegment(1), tiered, liveCopy}, CopyAgain, "10 to 19"},
		"no newest segment":         {steps{withoutSegment(2)}, OpenInDoubt, "20 to 29"},
		"last copy is short":        {steps{withoutSegment(2), lastInISR}, KeepOffline, "20 to 29"},
		"misplaced":                 {steps{misplaced, compacted}, CopyAgain, "contradicts"},
		"last copy is misplaced":    {steps{misplaced, lastInISR}, KeepOffline, "contradicts"},
		"last copy is absent":       {steps{absent, lastInISR}, KeepOffline, "folder is missing"},
		"created during a copy":     {steps{absent, lastInISR, liveCopy}, OpenInDoubt, "starts empty"},
		"future log alone":          {steps{future, lastInISR}, KeepOffline, "unfinished move"},
		"its source may be offline": {steps{future, lastInISR, failed}, Open, ""},
		"source of a move":          {steps{marked, longerTwin, lastInISR}, Open, ""},
		"destination is unmounted":  {steps{marked, unmounted, lastInISR}, Refuse, "outdated"},
		"longer twin":               {steps{longerTwin}, OpenInDoubt, "is also in"},
		"twin may be the last copy": {steps{longerTwin, lastInISR}, KeepOffline, "is also in"},
		"other topic id":            {steps{otherID}, OpenInDoubt, "starts empty"},
		"other id than ZooKeeper":   {steps{otherID, zooKeeper}, OpenInDoubt, "is not started"},
	} {
		s := newSite()
		for _, step := range c.steps {
			step(s)
		}
		plan := s.plan(t)
		explained := strings.Contains(fmt.Sprint(plan.Findings), c.reason) && (c.reason != "" || plan.Findings == nil)
		if plan.Actions[t0] != c.want || !explained {
			t.Errorf("%s: %s, because of %+v", name, plan.Actions[t0], plan.Findings)
		}
	}
}

// Every replica may have the gap, so none may give up the records after it, or wait for the others.
func TestMake_KeepsTheSegmentsAroundAGap(t *testing.T) {
	want := []logdir.Range{{First: 10, Next: 20}}
	s := newSite()
	withoutSegment(1)(s)
	plan := s.plan(t)
	if len(plan.Dirs[0].Folders[0].Unused) > 0 || plan.InDoubt[t0] || !slices.Equal(RangesOf(plan.Missing[t0]), want) {
		t.Errorf("the plan is %+v; want no unused files, no doubt, and the missing ranges %v", plan, want)
	}
}

func TestMake_UnknownTopicIsALossExceptInALiveCopy(t *testing.T) {
	for copied, want := range map[bool]Severity{false: Loss, true: Warning} {
		s := newSite()
		f := s.addFolder(0, 10)
		f.Topic, f.TopicID = "new", meta.UUID{8}
		s.dirs[0].RecoveryPoints[f.TopicPartition] = 10
		s.IsAuthoritative, s.dirs[0].Clean, s.dirs[0].Copied = true, false, copied
		if found := s.plan(t).Findings; found[len(found)-1].Severity != want {
			t.Errorf("copied %v: %+v", copied, found)
		}
	}
}

func TestMake_MisplacedOldestSegmentDoesNotMoveTheLogStart(t *testing.T) {
	s := newSite()
	s.log.Segments[0].Misplaced = true
	if start, listed := s.plan(t).Dirs[0].StartOffsets[t0]; !listed || start != 0 {
		t.Errorf("start %d, listed %v", start, listed)
	}
}
