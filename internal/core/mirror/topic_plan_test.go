package mirror

import (
	"testing"

	"github.com/kalda/kalda/internal/format/tags"
)

func TestPlanTopic(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*TopicFacts)
		action TopicAction
		cause  Cause
	}{
		{"ordinary", func(*TopicFacts) {}, FollowTopic, ""},
		{"the source has gained ids", func(f *TopicFacts) { f.Setting.Source.TopicID = TopicID{} }, FollowTopic, ""},
		{"new", func(f *TopicFacts) { f.Setting = tags.MirrorSetting{} }, CreateTopic, ""},
		{"half adopted", func(f *TopicFacts) { f.Setting.State = tags.MirrorAdopting }, CreateTopic, ""},
		{"itself", func(f *TopicFacts) { f.Setting, f.CopyID = tags.MirrorSetting{}, f.Source.ID }, RefuseTopic, CauseRefused},
		{"missing once", func(f *TopicFacts) { f.Source, f.Absences = nil, 1 }, AwaitTopic, ""},
		{"deleted", func(f *TopicFacts) { f.Source, f.Absences = nil, 3 }, HaltTopic, CauseDeleted},
		{"recreated", func(f *TopicFacts) { f.Source.ID = TopicID{9} }, HaltTopic, CauseRecreated},
		{"rebuilt source", func(f *TopicFacts) { f.FoundCluster = "b" }, HaltTopic, CauseOtherCluster},
		{"new on a rebuilt source", func(f *TopicFacts) { f.FoundCluster, f.Setting = "b", tags.MirrorSetting{} }, IgnoreTopic, ""},
		{"name taken", func(f *TopicFacts) { f.Setting.Source.Cluster = "b" }, RefuseTopic, CauseOtherCluster},
		{"being restored", func(f *TopicFacts) { f.Setting.Source.Restore = true }, RefuseTopic, CauseOtherCluster},
		{"another mirror's", func(f *TopicFacts) { f.Setting.Source.Cluster, f.Source = "b", nil }, IgnoreTopic, ""},
		{"unknown setting", func(f *TopicFacts) { f.Setting.State = tags.MirrorInvalid }, RefuseTopic, CauseRefused},
		{"sealed", func(f *TopicFacts) { f.Setting.State = tags.MirrorSealed }, LeaveSealed, ""},
		{"promoted, seen by a lagging broker", func(f *TopicFacts) { f.Promoted = true }, LeaveSealed, ""},
		{"promoted", func(f *TopicFacts) { f.Setting, f.Promoted = tags.MirrorSetting{}, true }, LeavePromoted, ""},
	} {
		facts := TopicFacts{
			Cluster: "a", FoundCluster: "a", Source: &Topic{ID: TopicID{1}}, CopyID: TopicID{2},
			Setting: tags.MirrorSetting{State: tags.Mirroring, Source: tags.MirrorSource{Cluster: "a", TopicID: TopicID{1}}},
		}
		c.change(&facts)
		action, stop := PlanTopic(facts)
		if action != c.action || (stop == nil) != (c.cause == "") || stop != nil && stop.Cause != c.cause {
			t.Errorf("%s: action %d, stop %v", c.name, action, stop)
		}
	}
}

func TestReplicasOfCopy(t *testing.T) {
	for _, c := range []struct{ requested, source, want int16 }{{0, 3, 3}, {0, 1, 0}, {1, 3, 1}} {
		if got := ReplicasOfCopy(c.requested, c.source); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
