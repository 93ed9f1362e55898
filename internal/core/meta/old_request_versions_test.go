package meta

import "testing"

func TestOldRequestVersionsEndWithKafka3(t *testing.T) {
	for name, want := range map[string]bool{"3.3-IV3": true, "3.9-IV0": true, "4.0-IV0": false} {
		if level, ok := ParseMetadataVersion(name); !ok || HasOldRequestVersions(level) != want {
			t.Errorf("%s: want %t", name, want)
		}
	}
}
