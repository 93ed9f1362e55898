package desired

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

const (
	keyMinISR  = "min.insync.replicas"
	keyCleanup = "cleanup.policy"
)

// IsKept reports whether a topic's setting belongs to another tool, so that files neither set nor remove it.
// The throttles belong to a reassignment that may be running.
func IsKept(key string) bool {
	return strings.HasPrefix(key, "kalda.") || strings.HasSuffix(key, ".replication.throttled.replicas")
}

// guard says which changes of one setting can do harm.
type guard struct {
	Mark
	isHarmful     func(before, after string) bool
	onlyCompacted bool // The setting matters only to a compacted topic.
}

var (
	deletesRecords = Mark{DataLoss, "older records can be deleted"}
	compactsSooner = Mark{DataLoss, "records are compacted away sooner"}
	refusesRecords = Mark{Access, "records that are accepted now can be refused"}
)

var guards = map[string]guard{
	"retention.ms":          {Mark: deletesRecords, isHarmful: isLowerLimit},
	"retention.bytes":       {Mark: deletesRecords, isHarmful: isLowerLimit},
	"local.retention.ms":    {Mark: deletesRecords, isHarmful: isLowerLimit},
	"local.retention.bytes": {Mark: deletesRecords, isHarmful: isLowerLimit},
	"delete.retention.ms":   {Mark: compactsSooner, isHarmful: isLowerLimit, onlyCompacted: true},
	"min.compaction.lag.ms": {Mark: compactsSooner, isHarmful: isLowerLimit, onlyCompacted: true},
	"max.compaction.lag.ms": {Mark: compactsSooner, isHarmful: isLowerLimit, onlyCompacted: true},
	keyCleanup: {
		Mark:      Mark{DataLoss, "other records are removed than before"},
		isHarmful: func(before, after string) bool { return !isSameValue(keyCleanup, before, after) },
	},
	"message.timestamp.type": {
		Mark:      Mark{DataLoss, "new records with old timestamps can be deleted at once"},
		isHarmful: func(before, after string) bool { return before != after && after != "LogAppendTime" },
	},
	"remote.storage.enable": {
		Mark:      Mark{DataLoss, "the records in remote storage are deleted"},
		isHarmful: func(before, after string) bool { return before == "true" && after != "true" },
	},
	"unclean.leader.election.enable": {
		Mark:      Mark{DataLoss, "a replica that lacks records can become the leader"},
		isHarmful: func(before, after string) bool { return before != "true" && after == "true" },
	},
	keyMinISR: {Mark: Mark{DataLoss, "writes are acknowledged with fewer copies"}, isHarmful: isLowerLimit},

	"max.message.bytes":               {Mark: refusesRecords, isHarmful: isLowerLimit},
	"max.decompressed.message.bytes":  {Mark: refusesRecords, isHarmful: isLowerLimit},
	"message.timestamp.before.max.ms": {Mark: refusesRecords, isHarmful: isLowerLimit},
	"message.timestamp.after.max.ms":  {Mark: refusesRecords, isHarmful: isLowerLimit},
}

// IsGuarded reports whether a plan may need a topic's value of this key, even if no file names the key.
func IsGuarded(key string) bool {
	_, isGuarded := guards[key]
	return isGuarded
}

// markSetting returns the harm that the change of one setting can do. It compares the values in effect. If
// the broker does not tell which value a removed setting will inherit, it assumes the worst.
func markSetting(entry *Topic, live *LiveTopic, key string) Mark {
	g, isGuarded := guards[key]
	policy, _ := valueAfter(entry, live, keyCleanup)
	isCompacted := strings.Contains(policy+live.Settings[keyCleanup].Value, "compact")
	if !isGuarded || g.onlyCompacted && !isCompacted {
		return Mark{}
	}
	before := live.Settings[key].Value
	after, isKnown := valueAfter(entry, live, key)
	if !isKnown {
		return g.Mark
	}
	const sameAsTotal = "-2"
	if total, isLocal := strings.CutPrefix(key, "local."); isLocal {
		if after == sameAsTotal {
			return Mark{} // Only the total retention applies, and it has its own mark.
		}
		if before == sameAsTotal {
			before = live.Settings[total].Value
		}
	}
	switch {
	case g.isHarmful(before, after):
		return g.Mark
	case key == keyMinISR && isLowerLimit(after, before) && limit(after) > int64(live.fewestInSync()):
		return Mark{Access, "writes with acks=all can fail until that many replicas are in sync"}
	}
	return Mark{}
}

// valueAfter returns the value that will be in effect when the topic has the entry's settings.
func valueAfter(entry *Topic, live *LiveTopic, key string) (value string, isKnown bool) {
	if wanted, isWanted := entry.Config[key]; isWanted {
		return wanted, true
	}
	switch has := live.Settings[key]; {
	case !has.IsOwn:
		return has.Value, true
	case has.Inherited != nil:
		return *has.Inherited, true
	}
	return "", false
}

// minISRAfter returns 0 if the value is not known.
func minISRAfter(entry *Topic, live *LiveTopic) int {
	after, _ := valueAfter(entry, live, keyMinISR)
	minISR, _ := strconv.Atoi(after)
	return minISR
}

func (t *LiveTopic) fewestReplicas() int {
	fewest := math.MaxInt
	for _, part := range t.Partitions {
		fewest = min(fewest, len(part.Replicas))
	}
	return fewest
}

func (t *LiveTopic) fewestInSync() int {
	fewest := math.MaxInt
	for _, part := range t.Partitions {
		fewest = min(fewest, len(part.InSync), len(part.Replicas))
	}
	return fewest
}

func isLowerLimit(before, after string) bool { return limit(after) < limit(before) }

// limit reads a number of which every negative value means no limit.
func limit(value string) int64 {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < 0 {
		return math.MaxInt64
	}
	return n
}

// isSameValue compares two values in the brokers' form. The order of cleanup policies has no meaning.
func isSameValue(key, a, b string) bool {
	if key != keyCleanup {
		return a == b
	}
	sorted := func(list string) []string { return slices.Sorted(strings.SplitSeq(list, ",")) }
	return slices.Equal(sorted(a), sorted(b))
}

type unit struct {
	name string
	size int64
}

var (
	timeUnits = []unit{{"d", 86_400_000}, {"h", 3_600_000}, {"min", 60_000}, {"s", 1000}}
	sizeUnits = []unit{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}}
)

// Readable returns a setting's or a quota's value in the largest unit that divides it, such as 7d or 10MiB.
func Readable(key, value string) string {
	const longestDuration = math.MaxInt64 / 1_000_000 // in ms; longer ones cannot be read back
	n, err := strconv.ParseInt(value, 10, 64)
	var units []unit
	switch {
	case err != nil || n <= 0:
	case strings.HasSuffix(key, ".ms") && n <= longestDuration:
		units = timeUnits
	case strings.HasSuffix(key, ".bytes") || strings.HasSuffix(key, "_byte_rate"):
		units = sizeUnits
	}
	for _, u := range units {
		if n%u.size == 0 {
			return strconv.FormatInt(n/u.size, 10) + u.name
		}
	}
	return value
}

// ReadableQuota is Readable for a quota.
func ReadableQuota(key string, value float64) string {
	return Readable(key, strconv.FormatFloat(value, 'f', -1, 64))
}
