package subjects

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/schemalog"
)

func applyMerged(t *testing.T, s *State, records ...schemalog.Record) {
	for _, r := range records {
		if err := s.Apply(r); err != nil {
			t.Fatal(err)
		}
	}
}

// registryWith takes "SUBJECT VERSION ID TEXT [REFERENCE]", with commas between them. Version 0 retires an id.
func registryWith(t *testing.T, versions string) *State {
	s := new(State)
	for line := range strings.SplitSeq(versions, ",") {
		var v Version
		var reference string
		if n, _ := fmt.Sscan(line, &v.Subject, &v.Version, &v.ID, &v.Text, &reference); n == 5 {
			v.References = []schemalog.Reference{{Name: "r", Subject: reference, Version: 1}}
		}
		if v.Version == 0 {
			applyMerged(t, s, schemalog.RetiredRecord(DefaultContext, &v))
		} else {
			applyMerged(t, s, v.Record())
		}
	}
	return s
}

func TestPlanMerge_NeverChangesAnID(t *testing.T) {
	for _, c := range []struct{ own, other, want string }{ // The ids that are added, clash and are missing.
		{"x 1 9 X", "t-value 1 1 A, u-value 1 2 B, common 1 3 C", "[3 1] [] []"},
		{"t-value 1 1 A", "t-value 1 1 A, t-value 2 2 B", "[2] [] []"},
		{"x 1 1 X", "t-value 1 1 A", "[] [1] []"},
		{"t-value 1 9 A", "t-value 1 1 A", "[] [] [1]"},
		{"t-value 1 9 X", "t-value 2 1 A", "[] [] [1]"},
		{"x 0 1 X", "t-value 1 1 A", "[] [] [1]"},
		{"x 1 9 X", "t-key 1 2 A u-value, u-value 1 1 B", "[1 2] [] []"},
		{"common 1 9 X", "t-key 1 2 A common, common 1 1 B", "[] [] [1 2]"},
		{"x 1 9 X", "t-key 1 2 A t-key", "[] [] [2]"},
	} {
		ids := func(versions []*Version) (all []int32) {
			for _, v := range versions {
				all = append(all, v.ID)
			}
			return all
		}
		own, other := registryWith(t, c.own), registryWith(t, c.other)
		topics := map[string]bool{"t": true}
		plan := own.PlanMerge(other, topics, false)
		absent := slices.Concat(plan.Missing, plan.Retired)
		if got := fmt.Sprint(ids(plan.Added), ids(plan.Clashing), ids(absent)); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
		applyMerged(t, own, plan.Records...)
		if again := own.PlanMerge(other, topics, false); len(again.Records) > 0 {
			t.Errorf("%+v: a second merge writes %s", c, again.Records)
		}
	}
}

func TestPlanMerge_ReturnsATopicsDeletedSchema(t *testing.T) {
	own, other := registryWith(t, "t-key 0 1 A, u-key 0 2 B"), registryWith(t, "t-key 1 1 A, u-key 1 2 B")
	plan := own.PlanMerge(other, map[string]bool{"t": true}, true)
	applyMerged(t, own, plan.Records...)
	if v := first(own.withID(DefaultContext, 1)); v == nil || !v.Deleted || len(plan.Retired) != 1 {
		t.Errorf("got %+v, and %d retired ids", v, len(plan.Retired))
	}
}

func TestPlanMerge_NamesSettingsThatStayDifferent(t *testing.T) {
	own, other := registryWith(t, "t-value 1 1 A"), registryWith(t, "t-value 1 1 A, t-key 1 2 B, u-key 1 3 C")
	for _, subject := range []string{"", "t-value", "t-key", "u-key"} {
		key := schemalog.Key{Type: schemalog.TypeConfig, Subject: subject}
		applyMerged(t, other, schemalog.Record{Key: key.Encode(), Value: []byte(`{"compatibilityLevel":"NONE"}`)})
	}
	plan := own.PlanMerge(other, map[string]bool{"t": true}, false)
	if !slices.Equal(plan.OtherConfigs, []string{"", "t-value"}) {
		t.Errorf("got %q", plan.OtherConfigs)
	}
}

func TestExport_RebuildsTheRegistry(t *testing.T) {
	original, rebuilt := registryWith(t, "a 1 1 A, b 0 300 B"), new(State)
	key := schemalog.Key{Type: schemalog.TypeConfig}
	applyMerged(t, original, schemalog.Record{Key: key.Encode(), Value: []byte(`{"compatibilityLevel":"FULL"}`)})
	applyMerged(t, rebuilt, original.Export()...)
	got := rebuilt.Export()
	if len(got) != 3 || !reflect.DeepEqual(got, original.Export()) || rebuilt.ReserveIDsOf(original) {
		t.Errorf("got %s", got)
	}
}
