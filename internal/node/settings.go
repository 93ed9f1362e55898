package node

import (
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/broker"
	"github.com/kalda/kalda/internal/kafka/controller"
	"github.com/kalda/kalda/internal/kafka/wire"
	"github.com/kalda/kalda/internal/quorum"
)

const fastFailoverKey = "kalda.fast.failover.enable"

func millis(s config.Scope, key string) time.Duration { return s.Duration(key, time.Millisecond) }

// orNever is d, or negative where zero turns something off.
func orNever(d time.Duration) time.Duration {
	if d == 0 {
		return -1
	}
	return d
}

func quorumConfig(c *config.Server, id identity) quorum.Config {
	q := quorum.Config{
		NodeID: quorum.NodeID(c.NodeID), ClusterID: id.cluster, DirectoryID: id.metadataDir,
		Dir: c.MetadataLogDir, Controller: c.Controller,
		AutoJoin: c.Bool("controller.quorum.auto.join.enable"), FastFailover: c.Bool(fastFailoverKey),
		ElectionTimeout:       millis(c.Scope, "controller.quorum.election.timeout.ms"),
		ElectionBackoffMax:    millis(c.Scope, "controller.quorum.election.backoff.max.ms"),
		FetchTimeout:          millis(c.Scope, "controller.quorum.fetch.timeout.ms"),
		RequestTimeout:        millis(c.Scope, "controller.quorum.request.timeout.ms"),
		RetryBackoff:          millis(c.Scope, "controller.quorum.retry.backoff.ms"),
		FetchMaxBytes:         int32(c.Int("controller.quorum.fetch.max.bytes")),
		FetchSnapshotMaxBytes: int32(c.Int("controller.quorum.fetch.snapshot.max.bytes")),
		SegmentBytes:          int64(c.Int("metadata.log.segment.bytes")),
		SegmentTime:           millis(c.Scope, "metadata.log.segment.ms"),
		SnapshotBytes:         c.Int64("metadata.log.max.record.bytes.between.snapshots"),
		SnapshotInterval:      orNever(millis(c.Scope, "metadata.log.max.snapshot.interval.ms")),
		RetentionBytes:        c.Int64("metadata.max.retention.bytes"),
		Retention:             millis(c.Scope, "metadata.max.retention.ms"),
	}
	for _, v := range c.Voters {
		q.Voters = append(q.Voters, quorum.Voter{ID: quorum.NodeID(v.ID), Host: v.Host, Port: uint16(v.Port)})
	}
	for _, b := range c.BootstrapServers {
		q.BootstrapServers = append(q.BootstrapServers, net.JoinHostPort(b.Host, strconv.Itoa(b.Port)))
	}
	if len(c.ControllerListenerNames) > 0 {
		q.ControllerListener = c.ControllerListenerNames[0]
	}
	return q
}

func controllerConfig(c *config.Server, id identity) controller.Config {
	return controller.Config{
		NodeID: meta.NodeID(c.NodeID), ClusterID: id.cluster, Broker: c.Broker,
		FastFailover:      c.Bool(fastFailoverKey),
		SessionTimeout:    millis(c.Scope, "broker.session.timeout.ms"),
		MaxIdle:           orNever(millis(c.Scope, "metadata.max.idle.interval.ms")),
		Partitions:        int32(c.Int("num.partitions")),
		ReplicationFactor: int16(c.Int("default.replication.factor")),
		RebalanceInterval: c.Duration("leader.imbalance.check.interval.seconds", time.Second),
		KeepLeaders:       !c.Bool("auto.leader.rebalance.enable"),
		UncleanInterval:   millis(c.Scope, "unclean.leader.election.interval.ms"),
		MinISR:            c.Int("min.insync.replicas"),
		Unclean:           c.Bool("unclean.leader.election.enable"),
		KeepTopics:        !c.Bool("delete.topic.enable"),
		QuotaSamples:      c.Int("controller.quota.window.num"),
		QuotaWindow:       time.Duration(c.Int("controller.quota.window.size.seconds")) * time.Second,
		QuotaClients:      c.Int("kalda.max.quota.clients"),
	}
}

// advertisedControllers returns where others reach this controller, the quorum's own listener first. A static
// voter that names no host there is reached at its entry in controller.quorum.voters.
func advertisedControllers(c *config.Server) []config.Listener {
	all := slices.SortedFunc(slices.Values(c.AdvertisedControllers), func(a, b config.Listener) int {
		return slices.Index(c.ControllerListenerNames, a.Name) - slices.Index(c.ControllerListenerNames, b.Name)
	})
	for i := range all {
		if net.ParseIP(all[i].Host).IsUnspecified() {
			all[i].Host = ""
		}
	}
	for _, v := range c.Voters {
		if v.ID == c.NodeID && len(all) > 0 && all[0].Host == "" {
			all[0].Host, all[0].Port = v.Host, v.Port
		}
	}
	return all
}

func brokerConfig(c *config.Server, id identity) broker.Config {
	return broker.Config{
		NodeID: meta.NodeID(c.NodeID), ClusterID: id.cluster, Rack: c.String("broker.rack"),
		LogDirs: id.logDirs, DirIDs: id.dirs, FailedDirs: id.failed, Node: c,
		FetchMaxBytes:        int32(c.Int("fetch.max.bytes")),
		FetchSessions:        orNone(c.Int("max.incremental.fetch.session.cache.slots")),
		MaxRequestPartitions: int32(c.Int("max.request.partition.size.limit")),
		ProducerExpiry:       millis(c.Scope, "producer.id.expiration.ms"),
		ProducerExpiryCheck:  millis(c.Scope, "producer.id.expiration.check.interval.ms"),
		HWCheckpoint:         millis(c.Scope, "replica.high.watermark.checkpoint.interval.ms"),
		RecoveryCheckpoint: min(millis(c.Scope, "log.flush.offset.checkpoint.interval.ms"),
			millis(c.Scope, "log.flush.start.offset.checkpoint.interval.ms")),
		RetentionCheck:        millis(c.Scope, "log.retention.check.interval.ms"),
		InitialTaskDelay:      max(millis(c.Scope, "log.initial.task.delay.ms"), 1), // 0 would mean the default
		FlushCheck:            millis(c.Scope, "log.flush.scheduler.interval.ms"),
		RecoveryThreads:       c.Int("num.recovery.threads.per.data.dir"),
		AutoCreateTopics:      c.Bool("auto.create.topics.enable"),
		DefaultPartitions:     int32(topicDefault(c, "num.partitions")),
		DefaultReplication:    int16(topicDefault(c, "default.replication.factor")),
		OffsetsPartitions:     int32(c.Int("offsets.topic.num.partitions")),
		OffsetsReplication:    int16(c.Int("offsets.topic.replication.factor")),
		TransactionPartitions: int32(c.Int("transaction.state.log.num.partitions")),
		MaxProducers:          c.Int("kalda.max.producer.ids.per.partition"),
		TelemetryMaxBytes:     c.Int("telemetry.max.bytes"),
		TelemetryClients:      telemetryClients(c),
		TelemetryQuiet:        c.Path == "", // librdkafka tells its users of every first question, on stderr
		TelemetryMetrics:      c.Int("kalda.max.telemetry.metrics.per.client"),
		QuotaSamples:          c.Int("quota.window.num"),
		QuotaWindow:           time.Duration(c.Int("quota.window.size.seconds")) * time.Second,
		QuotaClients:          c.Int("kalda.max.quota.clients"),
	}
}

// telemetryClients is how many clients' metrics are kept: none when nobody could see them.
func telemetryClients(c *config.Server) int {
	if c.String("kalda.http.listener") == "" {
		return -1
	}
	return orNone(c.Int("kalda.max.telemetry.clients"))
}

func orNone(n int) int {
	if n == 0 {
		return -1
	}
	return n
}

// wireConfig is the sockets' configuration; limits are where those of connections are looked up.
func wireConfig(c *config.Server, limits config.Scope) (wire.Config, error) {
	w := wire.Config{
		MaxFrame:   int32(c.Int("socket.request.max.bytes")),
		MaxIdle:    orNever(millis(c.Scope, "connections.max.idle.ms")),
		SlowFrame:  millis(c.Scope, "kalda.request.slow.ms"),
		Backlog:    c.Int("socket.listen.backlog.size"),
		SendBuffer: c.Int("socket.send.buffer.bytes"),
	}
	w.InterBrokerListener = c.InterBrokerListener
	w.BareGSSAPI = c.ZooKeeper != nil
	w.AutoSizeTLS = !c.IsSet("socket.send.buffer.bytes")
	if key := "socket.receive.buffer.bytes"; c.IsSet(key) { // with its default large batches come in pieces
		w.ReceiveBuffer = c.Int(key)
	}
	for _, list := range [][]config.Listener{c.BrokerListeners, c.ControllerListeners} {
		for _, l := range list {
			w.Listeners = append(w.Listeners, wire.Listener{Name: l.Name, Host: l.Host, Port: l.Port})
		}
	}
	return w, limitConnections(&w, limits)
}

// topicDefault returns a broker's own setting for topics that it creates on demand, or -1, which leaves the
// choice to the controller (KIP-1211).
func topicDefault(c *config.Server, key string) int {
	if !c.IsSet(key) {
		return -1
	}
	return c.Int(key)
}
