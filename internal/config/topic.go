package config

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/format/tags"
)

// TopicConfig is the effective configuration of a topic on this broker.
type TopicConfig struct {
	CleanupDelete, CleanupCompact  bool
	CompressionType                string // producer, uncompressed, gzip, snappy, lz4, zstd
	GzipLevel, LZ4Level, ZstdLevel int
	MaxMessageBytes                int
	MaxDecompressedBytes           int
	LogAppendTime                  bool
	TimestampBeforeMaxMs           int64
	TimestampAfterMaxMs            int64
	SegmentBytes                   int
	SegmentMs, SegmentJitterMs     int64
	SegmentIndexBytes              int
	IndexIntervalBytes             int
	FlushMessages, FlushMs         int64
	RetentionBytes, RetentionMs    int64 // -1 means no limit.
	DeleteRetentionMs              int64
	MinCompactionLagMs             int64
	MaxCompactionLagMs             int64
	MinCleanableDirtyRatio         float64
	FileDeleteDelayMs              int64
	MinInsyncReplicas              int
	UncleanLeaderElection          bool
	Tiering                        TopicTiering
	Mirror                         tags.MirrorSetting
	NoDownConversion               bool // message.downconversion.enable is false
	DeadLetters                    bool // Share groups may use it as their dead-letter topic.
	UsesReserve                    bool // Its appends may use the space that is reserved for a full disk.
	LeaderThrottledReplicas        []string
	FollowerThrottledReplicas      []string
}

// inheritedValue returns the broker key that gives a topic or group key its value, and that value in the unit
// of k. The first synonym that is not null applies, wherever it is set. So log.roll.ms in the file overrides
// a log.roll.hours that is set at run time.
func (s *Server) inheritedValue(scope Scope, k *Key) (name, value string) {
	for _, y := range k.Synonyms {
		b := s.unprefixedKey(y.Name)
		if b == nil {
			continue // a group key that is its own synonym
		}
		v, ok := scope.textOrDefault(b, y.Name)
		if !ok {
			continue
		}
		if k.Name == "retention.ms" {
			return y.Name, convertRetention(b, v, y.Factor)
		}
		return y.Name, convertUnit(b, v, y.Factor)
	}
	return k.Name, k.Default
}

func convertUnit(k *Key, value string, factor int64) string {
	if factor == 1 {
		return k.Canonical(value)
	}
	n, _ := schema.ParseInt(Long, value)
	return strconv.FormatInt(n*factor, 10)
}

// convertRetention is like convertUnit, but returns -1 for every negative time, since they all mean no limit.
func convertRetention(k *Key, value string, factor int64) string {
	if n, _ := schema.ParseInt(Long, value); n < 0 {
		return "-1"
	}
	return convertUnit(k, value, factor)
}

// resourceValues reads the effective values of a topic's, group's or subscription's keys.
type resourceValues struct {
	table     []Key
	overrides map[string]string
	server    *Server
	scope     Scope
}

func (v *resourceValues) raw(name string) string {
	k := schema.Find(v.table, name)
	if k == nil {
		panic("config: no key " + name)
	}
	if own, ok := v.overrides[name]; ok {
		own = raiseToMinimum(k, own)
		if k.Check(own) == nil {
			return k.Canonical(own)
		}
	}
	_, value := v.server.inheritedValue(v.scope, k)
	return value
}

func (v *resourceValues) int(name string) int {
	n, _ := strconv.Atoi(v.raw(name))
	return n
}

func (v *resourceValues) int64(name string) int64 {
	n, _ := strconv.ParseInt(v.raw(name), 10, 64)
	return n
}

func (v *resourceValues) float(name string) float64 {
	f, _ := schema.ParseFloat(v.raw(name))
	return f
}

func (v *resourceValues) bool(name string) bool { return v.raw(name) == "true" }

func (v *resourceValues) list(name string) []string { return schema.ParseList(v.raw(name)) }

// Topic returns the effective configuration of a topic with these overrides. The configuration is usable even
// if there is an error. Invalid overrides are skipped and reported, because another release may have written
// them, and the topic must still work. If such a value decides which records are deleted, the topic keeps all
// records.
func (s *Server) Topic(overrides map[string]string, dyn Dynamic) (TopicConfig, error) {
	s = s.ForTopics(dyn)
	var problems []error
	for name, value := range overrides {
		if name == keyTopicDownConversion && !s.hasKafka3Topics() {
			continue // allowsDownConversion reads it.
		}
		if k := schema.Find(s.topicTable(), name); k == nil {
			problems = append(problems, fmt.Errorf("Unknown topic config name: %s", name))
		} else if err := k.Check(value); err != nil {
			problems = append(problems, err)
		}
	}
	v := &resourceValues{s.topicTable(), overrides, s, s.With(dyn)}
	policy := v.list("cleanup.policy")
	c := TopicConfig{
		CleanupDelete:             slices.Contains(policy, "delete"),
		CleanupCompact:            slices.Contains(policy, "compact"),
		CompressionType:           v.raw("compression.type"),
		GzipLevel:                 v.int("compression.gzip.level"),
		LZ4Level:                  v.int("compression.lz4.level"),
		ZstdLevel:                 v.int("compression.zstd.level"),
		MaxMessageBytes:           v.int("max.message.bytes"),
		MaxDecompressedBytes:      v.int("max.decompressed.message.bytes"),
		LogAppendTime:             v.raw("message.timestamp.type") == "LogAppendTime",
		TimestampBeforeMaxMs:      v.int64("message.timestamp.before.max.ms"),
		TimestampAfterMaxMs:       v.int64("message.timestamp.after.max.ms"),
		SegmentBytes:              v.int("segment.bytes"),
		SegmentMs:                 v.int64("segment.ms"),
		SegmentJitterMs:           v.int64("segment.jitter.ms"),
		SegmentIndexBytes:         v.int("segment.index.bytes"),
		IndexIntervalBytes:        v.int("index.interval.bytes"),
		FlushMessages:             v.int64("flush.messages"),
		FlushMs:                   v.int64("flush.ms"),
		RetentionBytes:            v.int64("retention.bytes"),
		RetentionMs:               v.int64("retention.ms"),
		DeleteRetentionMs:         v.int64("delete.retention.ms"),
		MinCompactionLagMs:        v.int64("min.compaction.lag.ms"),
		MaxCompactionLagMs:        v.int64("max.compaction.lag.ms"),
		MinCleanableDirtyRatio:    v.float("min.cleanable.dirty.ratio"),
		FileDeleteDelayMs:         v.int64("file.delete.delay.ms"),
		MinInsyncReplicas:         v.int("min.insync.replicas"),
		UncleanLeaderElection:     v.bool("unclean.leader.election.enable"),
		Tiering:                   v.tiering(),
		Mirror:                    tags.ParseMirror(overrides[tags.MirrorKey]),
		DeadLetters:               v.bool("errors.deadletterqueue.group.enable"),
		LeaderThrottledReplicas:   v.list("leader.replication.throttled.replicas"),
		FollowerThrottledReplicas: v.list("follower.replication.throttled.replicas"),
	}
	if n := v.raw("internal.segment.bytes"); n != Null {
		c.SegmentBytes = v.int("internal.segment.bytes")
	}
	if s.hasKafka3Topics() {
		c.applyTimestampDifference(v.int64("message.timestamp.difference.max.ms"))
	}
	c.NoDownConversion = !s.allowsDownConversion(overrides, dyn)
	if err := s.checkDeletionSettings(overrides, dyn); err != nil {
		problems = append(problems, fmt.Errorf("retention and compaction are off until this is corrected: %w", err))
		c.keepAllRecords()
	} else if c.Tiering.Enabled && c.CleanupCompact {
		problems = append(problems, errors.New("a tiered topic cannot be compacted; it keeps all records until cleanup.policy is corrected"))
		c.keepAllRecords()
	} else if c.Tiering.Unavailable {
		c.keepAllRecords()
	}
	return c, errors.Join(problems...)
}
