package mirror

import (
	"strings"
	"testing"
)

func parseSettings(text string) map[string]string {
	values := map[string]string{}
	for field := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(field, "=")
		values[key] = value
	}
	return values
}

func TestTranslate(t *testing.T) {
	const usual = "cleanup.policy=delete retention.ms=100 retention.bytes=-1 "
	for _, c := range []struct {
		overrides, defaults, want string
		guesses                   int
	}{
		{"", usual, usual, 0},
		{"compression.type=none", usual, "compression.type=uncompressed", 0},
		{"", usual + "delete.retention.ms=-1", "delete.retention.ms=" + foreverMs, 0},
		{"retention.ms=odd", usual, "retention.ms=-1", 1},
		{"cleanup.policy=odd", usual, "cleanup.policy=delete retention.ms=-1", 1},
		{"cleanup.policy=compact", usual, "delete.retention.ms=" + foreverMs, 1},
		{"min.compaction.lag.ms=odd max.compaction.lag.ms=5", usual, "max.compaction.lag.ms=" + foreverMs, 1},
		{"", "", "retention.ms=-1 retention.bytes=-1", 1},
		{"remote.storage.enable=true", usual + "local.retention.ms=7", "local.retention.ms=7", 0},
		{"", usual + "local.retention.ms=7", "local.retention.ms=", 0},
		{
			"confluent.tier.local.hotset.ms=7", usual + "confluent.tier.enable=true",
			"remote.storage.enable=true local.retention.ms=7 confluent.tier.enable=", 0,
		},
		{"redpanda.remote.write=true retention.local.target.ms=101", usual, "local.retention.ms=-2", 0},
		{"redpanda.remote.write=true cleanup.policy=compact", usual, "remote.storage.enable=", 1},
	} {
		source := NewSettings(parseSettings(c.overrides), parseSettings(c.defaults))
		source.InheritTiering(parseSettings(c.defaults))
		got, guesses := Translate(source, func(_, value string) bool { return value != "odd" })
		for key, want := range parseSettings(c.want) {
			if got.Get(key) != want || len(guesses) != c.guesses {
				t.Errorf("%+v: %s=%s, guesses %q", c, key, got.Get(key), guesses)
			}
		}
	}
}

func TestRetentionOf_RedpandaKeepsTombstones(t *testing.T) {
	r := RetentionOf("t", NewSettings(parseSettings("delete.retention.ms=-1"), nil))
	if r.DeleteRetentionMs < 365*defaultDeleteRetentionMs {
		t.Errorf("got %+v", r)
	}
}
