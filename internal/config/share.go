package config

import (
	"time"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/config/setting"
)

// ShareConfig is the effective configuration of a share group, as the leaders of its partitions need it.
type ShareConfig struct {
	Lock          time.Duration
	Deliveries    int // before a record is given up
	Locks         int // records of a partition in flight
	ReadCommitted bool
	Renew         bool // members may prolong their locks
	// Reset is where a new group starts: latest, earliest, or by_duration with how far Back.
	Reset string
	Back  time.Duration

	Letters LetterConfig
}

// LetterConfig is where a share group's dead letters go (KIP-1191).
type LetterConfig struct {
	Topic  string // "": there are none
	Copy   bool   // key and value of the record, too
	Prefix string // that Topic must have
	Create bool   // Topic, when it is missing
}

// Share returns the effective configuration of a share group with these overrides. What is out of the
// broker's bounds counts as the bound.
func (s *Server) Share(overrides map[string]string, dyn Dynamic) ShareConfig {
	v := &values{groupKeys, overrides, s, s.With(dyn)}
	within := func(name string, least, most setting.Integer) int {
		return min(max(v.int(name), int(s.Int64(least))), int(s.Int64(most)))
	}
	lock := within("share.record.lock.duration.ms",
		setting.GroupShareMinRecordLockDurationMs, setting.GroupShareMaxRecordLockDurationMs)
	c := ShareConfig{
		Lock: time.Duration(lock) * time.Millisecond,
		Deliveries: within("share.delivery.count.limit",
			setting.GroupShareMinDeliveryCountLimit, setting.GroupShareMaxDeliveryCountLimit),
		Locks: within("share.partition.max.record.locks",
			setting.GroupShareMinPartitionMaxRecordLocks, setting.GroupShareMaxPartitionMaxRecordLocks),
		ReadCommitted: v.raw("share.isolation.level") == "read_committed",
		Renew:         v.bool("share.renew.acknowledge.enable"),
		Reset:         v.raw("share.auto.offset.reset"),
	}
	if back, ok := schema.ParseResetDuration(c.Reset); ok {
		c.Reset, c.Back = "by_duration", back
	}
	if s.String(setting.GroupShareDLQManagerClassName) == letterClass {
		c.Letters = LetterConfig{
			Topic:  v.raw("errors.deadletterqueue.topic.name"),
			Copy:   v.bool("errors.deadletterqueue.copy.record.enable"),
			Prefix: v.scope.String(setting.ErrorsDeadletterqueueTopicNamePrefix),
			Create: v.scope.Bool(setting.ErrorsDeadletterqueueAutoCreateTopicsEnable),
		}
	}
	return c
}

// letterClass is what writes dead letters; the other classes that Apache has write none.
const letterClass = "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager"
