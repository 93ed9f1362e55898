package config

import (
	"time"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/config/setting"
)

// ShareConfig is the effective configuration of a share group, as the leaders of its partitions need it.
type ShareConfig struct {
	LockDuration  time.Duration
	MaxDeliveries int // of a record before it is archived
	MaxInFlight   int // in-flight records per partition
	ReadCommitted bool
	Renew         bool // Members may renew their locks.
	// Reset is where a new group starts: "latest", "earliest", or "by_duration" with the duration below.
	Reset         string
	ResetDuration time.Duration

	DeadLetters DeadLetterConfig
}

// DeadLetterConfig describes a share group's dead-letter topic (KIP-1191).
type DeadLetterConfig struct {
	Topic      string // empty if the group has none
	CopyRecord bool   // Dead letters include the record's key and value.
	Prefix     string // the prefix that the topic's name must have
	AutoCreate bool   // The topic is created if it does not exist.
}

// Share returns the effective configuration of a share group with these overrides. A value outside the
// broker's minimum and maximum is clamped to them.
func (s *Server) Share(overrides map[string]string, dyn Dynamic) ShareConfig {
	v := &resourceValues{groupKeys, overrides, s, s.With(dyn)}
	clamped := func(name string, least, most setting.Integer) int {
		return min(max(v.int(name), int(s.Int64(least))), int(s.Int64(most)))
	}
	lock := clamped("share.record.lock.duration.ms",
		setting.GroupShareMinRecordLockDurationMs, setting.GroupShareMaxRecordLockDurationMs)
	c := ShareConfig{
		LockDuration: time.Duration(lock) * time.Millisecond,
		MaxDeliveries: clamped("share.delivery.count.limit",
			setting.GroupShareMinDeliveryCountLimit, setting.GroupShareMaxDeliveryCountLimit),
		MaxInFlight: clamped("share.partition.max.record.locks",
			setting.GroupShareMinPartitionMaxRecordLocks, setting.GroupShareMaxPartitionMaxRecordLocks),
		ReadCommitted: v.raw("share.isolation.level") == "read_committed",
		Renew:         v.bool("share.renew.acknowledge.enable"),
		Reset:         v.raw("share.auto.offset.reset"),
	}
	if back, ok := schema.ParseResetDuration(c.Reset); ok {
		c.Reset, c.ResetDuration = "by_duration", back
	}
	if s.String(setting.GroupShareDLQManagerClassName) == deadLetterManagerClass {
		c.DeadLetters = DeadLetterConfig{
			Topic:      v.raw("errors.deadletterqueue.topic.name"),
			CopyRecord: v.bool("errors.deadletterqueue.copy.record.enable"),
			Prefix:     v.scope.String(setting.ErrorsDeadletterqueueTopicNamePrefix),
			AutoCreate: v.scope.Bool(setting.ErrorsDeadletterqueueAutoCreateTopicsEnable),
		}
	}
	return c
}

// deadLetterManagerClass is the only value of group.share.dlq.manager.class.name with which dead letters are
// written.
const deadLetterManagerClass = "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager"
