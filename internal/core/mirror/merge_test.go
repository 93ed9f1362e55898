package mirror

import (
	"reflect"
	"testing"

	"github.com/kalda/kalda/internal/format/appstate"
)

func TestPlanSettings_KeepsTheDestinationsOwnValues(t *testing.T) {
	quota := func(user *string, value string) appstate.Setting {
		return appstate.Setting{Entity: appstate.Entity{{Type: "user", Name: user}}, Key: "rate", Value: value}
	}
	source := []appstate.Setting{quota(new(""), "1"), quota(nil, "1"), quota(new("b"), "1"), quota(new("c"), "1")}
	present := []appstate.Setting{quota(new("b"), "1"), quota(new("c"), "2"), quota(new("d"), "2")}
	for shared, added := range map[bool]int{false: 2, true: 1} {
		got, notes := PlanSettings(source, present, nil, shared)
		if !reflect.DeepEqual(got, source[:added]) || len(notes) != 3-added {
			t.Errorf("shared=%t: got %v and %v", shared, got, notes)
		}
	}
	for written, replaced := range map[string]int{"2": 1, "3": 0} {
		got, notes := PlanSettings(source[3:], present, []appstate.Setting{quota(new("c"), written)}, false)
		if len(got) != replaced || len(notes) != 1-replaced {
			t.Errorf("written=%s: got %v and %v", written, got, notes)
		}
	}
}

func TestShareOffsetReplaces(t *testing.T) {
	for c, want := range map[[3]int64]bool{ // source, copied, present
		{0, -1, -1}: true, {5, 3, 3}: true, {5, 5, 5}: false, {2, 5, 4}: true, {2, 5, 6}: false, {-1, 5, 5}: false,
	} {
		if got := ShareOffsetReplaces(c[0], c[1], c[2]); got != want {
			t.Errorf("%v: got %t", c, got)
		}
	}
}
