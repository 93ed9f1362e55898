package mirror

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

const (
	// KeyTiered is the setting that enables tiered storage.
	KeyTiered = "remote.storage.enable"

	// foreverMs stands for "never" in a setting that has no such value. It is 1,000 years, so that adding it to
	// a timestamp cannot overflow.
	foreverMs = "31536000000000"
	// sameAsTotal is the value of local.retention.* that fits any total retention.
	sameAsTotal = "-2"
)

// keepEverything has the settings that decide which records a topic keeps, with values that delete none.
var keepEverything = map[string]string{
	"retention.ms": "-1", "retention.bytes": "-1",
	"delete.retention.ms": foreverMs, "min.compaction.lag.ms": foreverMs,
}

// tieringDialects name the switch, the local time and the local size of tiered storage: for Apache Kafka and
// Amazon MSK, for Confluent, and for Redpanda.
var tieringDialects = [][3]string{
	{KeyTiered, "local.retention.ms", "local.retention.bytes"},
	{"confluent.tier.enable", "confluent.tier.local.hotset.ms", "confluent.tier.local.hotset.bytes"},
	{"redpanda.remote.write", "retention.local.target.ms", "retention.local.target.bytes"},
}

// otherSpellings maps Redpanda's values to Kafka's of the same meaning.
var otherSpellings = map[string]map[string]string{
	"delete.retention.ms": {"-1": foreverMs},
	"segment.ms":          {"-1": foreverMs},
	"compression.type":    {"none": "uncompressed"},
}

// IsTieringKey reports whether a setting is one of those that make a copy tiered like its source.
func IsTieringKey(key string) bool { return slices.Contains(tieringDialects[0][:], key) }

// InheritTiering adds the brokers' defaults for tiered storage to the settings of a topic that uses it.
func (s Settings) InheritTiering(defaults map[string]string) {
	all := Settings{Overrides: s.Overrides, Inherited: defaults}
	for _, keys := range tieringDialects {
		for _, key := range keys {
			if value, ok := defaults[key]; ok && value != sameAsTotal && all.isOn(keys[0]) {
				s.Inherited[key] = value
			}
		}
	}
}

func (s Settings) inKafkaSpelling(key string) string {
	return cmp.Or(otherSpellings[key][s.Get(key)], s.Get(key))
}

func (s Settings) isOn(key string) bool { return strings.EqualFold(s.Get(key), "true") }

func (s Settings) has(key string) bool {
	_, overridden := s.Overrides[key]
	_, inherited := s.Inherited[key]
	return overridden || inherited
}

func (s Settings) remove(key string) {
	delete(s.Overrides, key)
	delete(s.Inherited, key)
}

// Translate returns a source's settings in Kalda's terms. accepts says whether Kalda takes a value. Where a
// setting that decides about deletion is missing or not understood, the result deletes nothing, and guesses
// says so. Other unknown settings stay as they are.
func Translate(source Settings, accepts func(key, value string) bool) (s Settings, guesses []string) {
	if !source.Known {
		return source, nil
	}
	s = Settings{Known: true, Overrides: map[string]string{}, Inherited: map[string]string{}}
	maps.Copy(s.Overrides, source.Overrides)
	maps.Copy(s.Inherited, source.Inherited)
	s.remove("message.timestamp.difference.max.ms") // NewSettings has derived its successors.
	for key, spellings := range otherSpellings {
		if value, ok := spellings[s.Get(key)]; ok {
			s.Overrides[key] = value
		}
	}
	guess := func(key, replacement string) {
		found := fmt.Sprintf("%s=%q is not understood", key, s.Get(key))
		if !s.has(key) {
			found = key + " is unknown"
		}
		guesses = append(guesses, fmt.Sprintf("%s, so a copy gets %s and deletes nothing by it", found, replacement))
	}
	understood := func(key string) bool { return s.has(key) && accepts(key, s.Get(key)) }
	if !understood("cleanup.policy") {
		guess("cleanup.policy", "unlimited retention")
		s.Overrides["cleanup.policy"] = "delete"
		s.Overrides["retention.ms"], s.Overrides["retention.bytes"] = "-1", "-1"
	}
	for _, key := range slices.Sorted(maps.Keys(keepEverything)) {
		// A source without a compaction lag compacts at once, and an uncompacted topic keeps its tombstones.
		optional := key == "min.compaction.lag.ms" || key == "delete.retention.ms" && !s.isCompacted()
		if !understood(key) && (s.has(key) || !optional) {
			guess(key, keepEverything[key])
			s.Overrides[key] = keepEverything[key]
		}
	}
	if s.Get("min.compaction.lag.ms") == foreverMs { // Brokers refuse a lower maximum.
		s.Overrides["max.compaction.lag.ms"] = foreverMs
	}
	s.translateTiering()
	return s, guesses
}

func (s Settings) isCompacted() bool { return strings.Contains(s.Get("cleanup.policy"), "compact") }

func (s Settings) translateTiering() {
	for _, keys := range tieringDialects[1:] {
		if !s.isOn(keys[0]) || s.isCompacted() { // Kalda tiers no compacted topic.
			continue
		}
		for i, key := range keys {
			if s.has(key) {
				s.Overrides[tieringDialects[0][i]] = s.Get(key)
			}
			s.remove(key)
		}
		maps.Copy(s.Overrides, FitLocalRetention(s))
	}
}

// FitLocalRetention returns the changes after which a tiered topic's local retention is certain not to exceed
// its total one, which brokers refuse.
func FitLocalRetention(s Settings) map[string]string {
	changes := map[string]string{}
	for _, key := range []string{"retention.ms", "retention.bytes"} {
		total, totalErr := strconv.ParseInt(s.Get(key), 10, 64)
		local, localErr := strconv.ParseInt(s.Get("local."+key), 10, 64)
		exceeds := totalErr == nil && total >= 0 && local > total
		if localErr != nil || local < 0 || exceeds {
			changes["local."+key] = sameAsTotal
		}
	}
	return changes
}
