package pages

import (
	"strings"
	"testing"
)

func TestReadableSetting(t *testing.T) {
	for setting, want := range map[string]string{
		"retention.ms=604800000":                    "7 days",
		"retention.ms=86400000":                     "1 day",
		"retention.ms=5400000":                      "1.5 hours",
		"retention.ms=86400001":                     "about 1 day",
		"retention.ms=999":                          "999 ms",
		"retention.ms=-1":                           "unlimited",
		"retention.ms=0":                            "",
		"local.retention.bytes=-2":                  "as retention.bytes",
		"flush.messages=9223372036854775807":        "unlimited",
		"max.compaction.lag.ms=9223372036854775806": "about 106751991167.3 days",
		"segment.bytes=1073741824":                  "1 GiB",
		"max.message.bytes=1048588":                 "about 1 MiB",
		"index.interval.bytes=1":                    "1 byte",
		"compression.gzip.level=-1":                 "",
		"min.insync.replicas=2":                     "",
		"cleanup.policy=compact":                    "",
	} {
		key, value, _ := strings.Cut(setting, "=")
		if got := readableSetting(key, value); got != want {
			t.Errorf("readableSetting(%q, %q) = %q; want %q", key, value, got, want)
		}
	}
}
