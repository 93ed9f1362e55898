package group

import (
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
)

// streamsSettings are the settings that apply to one group: the group's overrides, or else the broker's
// values.
type streamsSettings struct {
	initialDelay, heartbeatInterval, taskOffsetInterval time.Duration

	standbys      int
	acceptableLag int64
	rackTags      []string
}

func (c *Core) streamsSettings(id string) streamsSettings {
	cfg := &c.cfg.Streams
	s := streamsSettings{
		standbys: cfg.Standbys, acceptableLag: cfg.AcceptableRecoveryLag, rackTags: cfg.RackTags,
	}
	s.initialDelay = c.groupSetting(id, "streams.initial.rebalance.delay.ms", &cfg.InitialDelay)
	s.heartbeatInterval = c.groupSetting(id, "streams.heartbeat.interval.ms", &cfg.Heartbeat)
	s.taskOffsetInterval = c.groupSetting(id, "streams.task.offset.interval.ms", &cfg.TaskOffsetInterval)
	if c.image == nil {
		return s
	}
	own := c.image.Config(meta.ConfigGroup, id)
	number := func(key string) (int64, error) { return strconv.ParseInt(strings.TrimSpace(own[key]), 10, 64) }
	if n, err := number("streams.num.standby.replicas"); err == nil {
		s.standbys = int(min(max(n, 0), int64(cfg.MaxStandbys)))
	}
	if n, err := number("streams.acceptable.recovery.lag"); err == nil {
		s.acceptableLag = n
	}
	if tags, ok := own["streams.rack.aware.assignment.tags"]; ok {
		s.rackTags = strings.FieldsFunc(tags, func(r rune) bool { return r == ',' || r == ' ' })
	}
	return s
}
