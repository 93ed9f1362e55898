package mirror

import (
	"maps"
	"testing"
)

func TestRetentionOf(t *testing.T) {
	plain := NewSettings(nil, map[string]string{"cleanup.policy": "delete", "delete.retention.ms": "5"})
	compact := NewSettings(map[string]string{"cleanup.policy": "compact,delete"}, plain.Inherited)
	for _, test := range []struct {
		topic    string
		settings Settings
		want     Retention
	}{
		{"orders", plain, Retention{DeleteRetentionMs: 5}},
		{"orders", Settings{}, Retention{Compacted: true, DeleteRetentionMs: 86_400_000}},
		{"app-counts-repartition", plain, Retention{DeleteRetentionMs: 5, Purged: true}},
		{"app-counts-repartition", compact, Retention{DeleteRetentionMs: 5, Compacted: true}},
	} {
		if got := RetentionOf(test.topic, test.settings); got != test.want {
			t.Errorf("%+v: got %+v", test, got)
		}
	}
}

func TestNewSettingsTranslatesTheOldTimestampLimit(t *testing.T) {
	got := NewSettings(map[string]string{"message.timestamp.before.max.ms": "1"},
		map[string]string{"message.timestamp.difference.max.ms": "9", "retention.ms": "-1", "flush.ms": "3"})
	want := map[string]string{"message.timestamp.after.max.ms": "9", "retention.ms": "-1"}
	if !maps.Equal(got.Inherited, want) {
		t.Fatal(got.Inherited)
	}
}
