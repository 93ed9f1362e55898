package node

import (
	"crypto/rand"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/coordinator"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// groups lends the coordinator to the broker: each has a name of its own for the log under a shard.
type groups struct{ *coordinator.Groups }

// Lead implements broker.Groups.
func (g groups) Lead(number, epoch int32, log partition.Leadership) {
	g.Groups.Lead(number, epoch, log)
}

func (n *Node) buildGroups() groups {
	c := n.cfg
	cfg := coordinator.Config{
		LoadBuffer:   c.Int("offsets.load.buffer.size"),
		WriteTimeout: millis(c.Scope, "offsets.commit.timeout.ms"),
		Linger:       millis(c.Scope, "group.coordinator.append.linger.ms"),
		KeepBuffer:   func() int { return int(n.groupBuffer.Load()) },
		MaxBatch:     c.Int("message.max.bytes"),
		Codec:        batch.Codec(c.Int("offsets.topic.compression.codec")),
		ZooKeeper:    c.ZooKeeper != nil,
		Log:          n.logs.Named("group-coordinator"),
	}
	rules := groupConfig(c)
	rules.Image = n.image.Load
	rules.LegacyRecords = func() bool { return n.image.Load().AllowsZooKeeper() }
	return groups{coordinator.NewGroups(cfg, rules, func() (seed [32]byte) {
		_, _ = rand.Read(seed[:]) // never fails (crypto/rand)
		return seed
	})}
}

func groupConfig(c *config.Server) group.Config {
	g := group.Defaults()
	g.MinSessionTimeout = millis(c.Scope, "group.min.session.timeout.ms")
	g.MaxSessionTimeout = millis(c.Scope, "group.max.session.timeout.ms")
	g.InitialRebalanceDelay = millis(c.Scope, "group.initial.rebalance.delay.ms")
	g.MaxSize = c.Int("group.max.size")
	g.OffsetsRetention = c.Duration("offsets.retention.minutes", time.Minute)
	g.RetentionCheckInterval = millis(c.Scope, "offsets.retention.check.interval.ms")
	g.MaxMetadata = c.Int("offset.metadata.max.bytes")
	g.ConsumerSession = groupBounds(c, "group.consumer.session.timeout.ms",
		"group.consumer.min.session.timeout.ms", "group.consumer.max.session.timeout.ms")
	g.ConsumerHeartbeat = groupBounds(c, "group.consumer.heartbeat.interval.ms",
		"group.consumer.min.heartbeat.interval.ms", "group.consumer.max.heartbeat.interval.ms")
	g.AssignmentInterval = assignmentInterval(c, "group.consumer.assignment.interval.ms",
		"group.consumer.min.assignment.interval.ms", "group.consumer.max.assignment.interval.ms")
	g.ShareSession = groupBounds(c, "group.share.session.timeout.ms",
		"group.share.min.session.timeout.ms", "group.share.max.session.timeout.ms")
	g.ShareHeartbeat = groupBounds(c, "group.share.heartbeat.interval.ms",
		"group.share.min.heartbeat.interval.ms", "group.share.max.heartbeat.interval.ms")
	g.ShareAssignment = assignmentInterval(c, "group.share.assignment.interval.ms",
		"group.share.min.assignment.interval.ms", "group.share.max.assignment.interval.ms")
	g.Streams = streamsConfig(c)
	g.ShareMaxSize = c.Int("group.share.max.size")
	g.ShareRetry = millis(c.Scope, "group.share.initialize.retry.interval.ms")
	g.Node = strconv.Itoa(int(c.NodeID))
	g.ConsumerMaxSize = c.Int("group.consumer.max.size")
	g.Assignors = nil
	for _, name := range c.List("group.consumer.assignors") {
		g.Assignors = append(g.Assignors, config.AssignorName(name))
	}
	g.RegexRefresh = millis(c.Scope, "group.consumer.regex.refresh.interval.ms")
	policy := strings.ToLower(c.String("group.consumer.migration.policy"))
	g.Upgrade = policy == "bidirectional" || policy == "upgrade"
	g.Downgrade = policy == "bidirectional" || policy == "downgrade"
	return g
}

func streamsConfig(c *config.Server) (s group.StreamsConfig) {
	s.Session = groupBounds(c, "group.streams.session.timeout.ms",
		"group.streams.min.session.timeout.ms", "group.streams.max.session.timeout.ms")
	s.Heartbeat = groupBounds(c, "group.streams.heartbeat.interval.ms",
		"group.streams.min.heartbeat.interval.ms", "group.streams.max.heartbeat.interval.ms")
	s.Assignment = assignmentInterval(c, "group.streams.assignment.interval.ms",
		"group.streams.min.assignment.interval.ms", "group.streams.max.assignment.interval.ms")
	s.InitialDelay = group.Bounds{
		Default: millis(c.Scope, "group.streams.initial.rebalance.delay.ms"), Max: math.MaxInt64,
	}
	s.TaskOffsetInterval = group.Bounds{
		Default: millis(c.Scope, "group.streams.task.offset.interval.ms"),
		Min:     millis(c.Scope, "group.streams.min.task.offset.interval.ms"), Max: math.MaxInt64,
	}
	s.MaxSize = c.Int("group.streams.max.size")
	s.Standbys = c.Int("group.streams.num.standby.replicas")
	s.MaxStandbys = c.Int("group.streams.max.standby.replicas")
	s.RackTags = c.List("group.streams.rack.aware.assignment.tags")
	s.AcceptableRecoveryLag = c.Int64("group.streams.acceptable.recovery.lag")
	return s
}

// groupBounds reads a duration, and the range within which a group may override it.
func groupBounds(c *config.Server, key, minKey, maxKey string) group.Bounds {
	return group.Bounds{
		Default: millis(c.Scope, key), Min: millis(c.Scope, minKey), Max: millis(c.Scope, maxKey),
	}
}

// assignmentInterval is shorter for a small group, unless the operator has set it.
func assignmentInterval(c *config.Server, key, minKey, maxKey string) group.Interval {
	interval := group.Interval{Bounds: groupBounds(c, key, minKey, maxKey)}
	if !c.IsSet(key) {
		interval.PerMember = 250 * time.Microsecond
	}
	return interval
}
