package admin

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestParseSettings(t *testing.T) {
	got, err := parseSettings("retention.ms=5000,cleanup.policy=[delete,compact],a=")
	want := []setting{{"retention.ms", "5000"}, {"cleanup.policy", "delete,compact"}, {"a", ""}}
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(setting{})); diff != "" || err != nil {
		t.Error(err, diff)
	}
	if _, err := parseSettings("bogus"); err == nil {
		t.Error("a setting without an equals sign was accepted")
	}
}

func TestParseSettings_PatternsOfRules(t *testing.T) {
	const key = "kalda.topic.rules.name.pattern"
	for given, want := range map[string]string{
		"[a-z]{1,30}": "[a-z]{1,30}", "[[a-z]{1,30}]": "[a-z]{1,30}", "[a-z]+-[0-9]": "[a-z]+-[0-9]", "a|b": "a|b",
	} {
		got, err := parseSettings("a={," + key + "=" + given + ",b=[1,2]")
		all := []setting{{"a", "{"}, {key, want}, {"b", "1,2"}}
		if diff := cmp.Diff(all, got, cmp.AllowUnexported(setting{})); diff != "" || err != nil {
			t.Errorf("parseSettings with %s: %v (-want +got):\n%s", given, err, diff)
		}
	}
}
