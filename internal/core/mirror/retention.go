package mirror

import (
	"slices"
	"strconv"
	"strings"
)

// defaultDeleteRetentionMs is Kafka's default for delete.retention.ms.
const defaultDeleteRetentionMs = 24 * 60 * 60 * 1000

// Retention says how records can vanish from a topic of the source.
type Retention struct {
	Compacted         bool // It is also true if the settings are unknown.
	DeleteRetentionMs int64
	Tiered            bool
	// Purged marks a repartition topic of Kafka Streams, which deletes the records that it has processed.
	Purged bool
}

// repartitionSuffixes end the names that Kafka Streams gives to the topics that it purges.
var repartitionSuffixes = []string{
	"-repartition", "-subscription-registration-topic", "-subscription-response-topic",
}

// RetentionOf interprets a topic's name and settings.
func RetentionOf(topic string, s Settings) Retention {
	compacted := strings.Contains(s.Get("cleanup.policy"), "compact")
	repartition := slices.ContainsFunc(repartitionSuffixes, func(suffix string) bool {
		return strings.HasSuffix(topic, suffix)
	})
	deleteRetentionMs, err := strconv.ParseInt(s.inKafkaSpelling("delete.retention.ms"), 10, 64)
	if err != nil {
		deleteRetentionMs = defaultDeleteRetentionMs
	}
	return Retention{
		Compacted:         compacted || !s.Known,
		DeleteRetentionMs: deleteRetentionMs,
		Tiered:            s.Get("remote.storage.enable") == "true",
		Purged:            repartition && !compacted,
	}
}

// decisiveKeys decide which records a topic keeps or accepts.
var decisiveKeys = []string{
	"cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms",
	"min.compaction.lag.ms", "max.compaction.lag.ms", "min.cleanable.dirty.ratio", "max.message.bytes",
	"message.timestamp.type", "message.timestamp.before.max.ms", "message.timestamp.after.max.ms",
}

// NewSettings returns the Settings of a topic with the given overrides, whose other keys have the given
// defaults.
func NewSettings(overrides, defaults map[string]string) Settings {
	s := Settings{Known: true, Overrides: overrides, Inherited: map[string]string{}}
	for _, key := range decisiveKeys {
		if value, ok := defaults[key]; ok {
			s.Inherited[key] = value
		}
	}
	// Until Kafka 4.0, one older key limits timestamps in each direction that has no limit of its own.
	const unlimited = "9223372036854775807"
	all := Settings{Overrides: overrides, Inherited: defaults}
	difference := all.Get("message.timestamp.difference.max.ms")
	for _, key := range []string{"message.timestamp.before.max.ms", "message.timestamp.after.max.ms"} {
		if difference != "" && (all.Get(key) == "" || defaults[key] == unlimited) {
			s.Inherited[key] = difference
		}
	}
	return s
}
