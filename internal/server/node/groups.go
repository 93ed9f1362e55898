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
	"github.com/kalda/kalda/internal/server/coordinator"
	"github.com/kalda/kalda/internal/server/partition"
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
	g.ConsumerSession = groupBounds(c, "consumer", "session.timeout.ms")
	g.ConsumerHeartbeat = groupBounds(c, "consumer", "heartbeat.interval.ms")
	g.AssignmentInterval = assignmentInterval(c, "consumer")
	g.ShareSession = groupBounds(c, "share", "session.timeout.ms")
	g.ShareHeartbeat = groupBounds(c, "share", "heartbeat.interval.ms")
	g.ShareAssignment = assignmentInterval(c, "share")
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

func streamsConfig(c *config.Server) group.StreamsConfig {
	const prefix = "group.streams."
	return group.StreamsConfig{
		Session:      groupBounds(c, "streams", "session.timeout.ms"),
		Heartbeat:    groupBounds(c, "streams", "heartbeat.interval.ms"),
		Assignment:   assignmentInterval(c, "streams"),
		InitialDelay: group.Bounds{Default: millis(c.Scope, prefix+"initial.rebalance.delay.ms"), Max: math.MaxInt64},
		TaskOffsetInterval: group.Bounds{
			Default: millis(c.Scope, prefix+"task.offset.interval.ms"),
			Min:     millis(c.Scope, prefix+"min.task.offset.interval.ms"), Max: math.MaxInt64,
		},
		MaxSize: c.Int(prefix + "max.size"), RackTags: c.List(prefix + "rack.aware.assignment.tags"),
		Standbys: c.Int(prefix + "num.standby.replicas"), MaxStandbys: c.Int(prefix + "max.standby.replicas"),
		AcceptableRecoveryLag: c.Int64(prefix + "acceptable.recovery.lag"),
	}
}

// groupBounds reads a duration of one group protocol, and the range within which a group may override it.
func groupBounds(c *config.Server, protocol, key string) group.Bounds {
	prefix := "group." + protocol + "."
	return group.Bounds{
		Default: millis(c.Scope, prefix+key),
		Min:     millis(c.Scope, prefix+"min."+key), Max: millis(c.Scope, prefix+"max."+key),
	}
}

// assignmentInterval is shorter for a small group, unless the operator has set it.
func assignmentInterval(c *config.Server, protocol string) group.Interval {
	interval := group.Interval{Bounds: groupBounds(c, protocol, "assignment.interval.ms")}
	if !c.IsSet("group." + protocol + ".assignment.interval.ms") {
		interval.PerMember = 250 * time.Microsecond
	}
	return interval
}
