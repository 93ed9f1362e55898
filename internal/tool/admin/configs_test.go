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
