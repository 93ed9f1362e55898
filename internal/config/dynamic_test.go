package config

import (
	"strings"
	"testing"
)

func TestCheckDynamic_AppliesTheRulesBetweenKeys(t *testing.T) {
	s, _, err := BuiltIn(t.TempDir(), []string{"log.retention.hours=1", "log.retention.bytes=100"})
	if err != nil {
		t.Fatal(err)
	}
	for setting, refused := range map[string]bool{
		"max.connections.per.ip=0":                    true,
		"max.connections.per.ip=1":                    false,
		"log.cleaner.dedupe.buffer.size=1000":         true,
		"log.roll.ms=0":                               true,
		"group.consumer.assignment.interval.ms=99999": true,
		"log.local.retention.ms=3600001":              true,
		"log.local.retention.ms=3600000":              false,
		"log.local.retention.bytes=-1":                true,
		"log.remote.copy.lag.bytes=101":               true,
		"log.remote.copy.lag.bytes=100":               false,
	} {
		key, value, _ := strings.Cut(setting, "=")
		stored := Dynamic{Default: map[string]string{key: value}}
		if err := s.CheckDynamic(Dynamic{}, stored); (err != nil) != refused {
			t.Errorf("CheckDynamic(%s) = %v; want an error: %t", setting, err, refused)
		}
		other := Dynamic{Default: stored.Default, Broker: map[string]string{"max.connections": "5"}}
		if err := s.CheckDynamic(stored, other); err != nil {
			t.Errorf("the stored %s blocks another change: %v", setting, err)
		}
	}
}
