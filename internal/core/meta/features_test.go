package meta_test

import (
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
)

func TestMetadataVersionNames(t *testing.T) {
	for name, want := range map[string]int16{
		"4.4-IV2": 33, "4.4": 33, "4.4.0": 33, "3.3-IV3": 7, "3.3": 7, "3.9.5": 21, "4.0": 25, "4.0-IV9": 0,
		"2.8": 0, "": 0, "4": 0,
	} {
		level, ok := meta.ParseMetadataVersion(name)
		if level != want || ok != (want > 0) {
			t.Errorf("%q is level %d, %t; want %d", name, level, ok, want)
		}
	}
	for level, name := range map[int16]string{7: "3.3-IV3", 33: "4.4-IV2", 6: "unknown", 34: "unknown"} {
		if got := meta.MetadataVersionName(level); got != name {
			t.Errorf("level %d is called %s, want %s", level, got, name)
		}
	}
	if meta.RequiredMetadataVersion(meta.FeatureELR, 1) != 23 || meta.RequiredMetadataVersion(meta.FeatureGroup, 1) != 0 {
		t.Error("only eligible leader replicas must require a metadata.version, and that is 23")
	}
}
