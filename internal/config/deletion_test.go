package config

import (
	"math"
	"testing"
)

func TestTopic_KeepsAllRecordsUnderUnusableSettings(t *testing.T) {
	type values = map[string]string
	bad, good := values{"log.retention.ms": "1e12"}, values{"log.retention.ms": "5"}
	for name, c := range map[string]struct {
		own  values
		dyn  Dynamic
		keep bool
	}{
		"retention":             {own: values{"retention.ms": "3.1536E10"}, keep: true},
		"size":                  {own: values{"retention.bytes": "10GB"}, keep: true},
		"policy":                {own: values{"cleanup.policy": "compacted"}, keep: true},
		"compaction lag":        {own: values{"min.compaction.lag.ms": "1d"}, keep: true},
		"tombstones":            {own: values{"delete.retention.ms": "-1"}, keep: true},
		"timestamps":            {own: values{"message.timestamp.type": "append"}, keep: true},
		"misspelt key":          {own: values{"retension.ms": "-1"}, keep: true},
		"broker's key":          {own: values{"log.retention.hours": "9000"}, keep: true},
		"tiered":                {own: values{"remote.storage.enable": "true"}, keep: true},
		"cluster default":       {dyn: Dynamic{Default: bad}, keep: true},
		"broker default":        {dyn: Dynamic{Broker: bad, Default: good}, keep: true},
		"overridden by topic":   {own: values{"retention.ms": "5"}, dyn: Dynamic{Default: bad}},
		"overridden by broker":  {dyn: Dynamic{Broker: good, Default: bad}},
		"key of Kafka 3":        {own: values{"message.format.version": "2.8"}},
		"conversion of Kafka 3": {own: values{"message.downconversion.enable": "true"}},
		"timestamps of Kafka 3": {own: values{"message.timestamp.difference.max.ms": "5"}},
		"unrelated value":       {own: values{"segment.bytes": "100"}},
	} {
		got, _ := loadGoldenServer(t).Topic(c.own, c.dyn)
		keeps := got.RetentionMs == -1 && got.RetentionBytes == -1 && got.MinCompactionLagMs == math.MaxInt64
		if keeps != c.keep {
			t.Errorf("%s: the topic keeps all records: %v, want %v", name, keeps, c.keep)
		}
	}
}

func TestValidate_TieringEndsOnlyWithConsentToDeletion(t *testing.T) {
	s, tiered := loadGoldenServer(t), map[string]string{"remote.storage.enable": "true"}
	for _, after := range []map[string]string{{}, {"remote.storage.enable": "false"}} {
		if s.Validate(ResourceTopic, "t", tiered, after) == nil {
			t.Errorf("%v was accepted", after)
		}
		after["remote.log.delete.on.disable"] = "true"
		if refusal := s.Validate(ResourceTopic, "t", tiered, after); refusal != nil {
			t.Errorf("Validate(%v) = %v; want no refusal", after, refusal)
		}
	}
}
