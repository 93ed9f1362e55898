package quorum

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/disk/reserve"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/transport"
)

// Voter is one entry of controller.quorum.voters.
type Voter struct {
	ID   NodeID
	Host string
	Port uint16
}

// Endpoint is the advertised address of one of this node's controller listeners.
type Endpoint struct {
	Listener string // The listener's name, in upper case.
	Host     string
	Port     uint16
}

// Config holds the settings of a Quorum. Durations and sizes that are zero take Apache Kafka's defaults.
type Config struct {
	NodeID      NodeID
	ClusterID   string
	DirectoryID [16]byte // The directory.id in the meta.properties of Dir.
	Dir         string   // metadata.log.dir, in which __cluster_metadata-0 is created
	Controller  bool     // The node has the controller role: it may vote, and it syncs what it fetches.

	Voters           []Voter    // controller.quorum.voters, may be empty
	BootstrapServers []string   // controller.quorum.bootstrap.servers, "host:port"
	Endpoints        []Endpoint // This node's advertised endpoints, that of the first controller listener first.
	// ControllerListener is the first of controller.listener.names, for nodes that have no Endpoints.
	ControllerListener string

	// Committed is a batch that an earlier run saw committed, or zero. The node stops rather than truncate that
	// batch, and it appends no records from a leader until MarkVerified is called.
	Committed Position
	// KeepReplacedLog keeps a copy of the last log that a leader's snapshot has replaced.
	KeepReplacedLog bool
	// NeverRestored says that no backup is ever unpacked over Dir. A log that is shorter than when it was closed
	// has then lost records, even if it shows no damage.
	NeverRestored bool
	// MachineHas is the end of what a Machine with storage of its own has applied, or zero. Open reads only the
	// header of a snapshot that ends there or before, so the Machine must not restore such a snapshot.
	MachineHas kraft.EpochEnd
	// Library says that the node is a member of package raft, whose messages must not speak of Kafka.
	Library bool

	AutoJoin     bool // controller.quorum.auto.join.enable
	FastFailover bool // kalda.fast.failover.enable

	ElectionTimeout    time.Duration // controller.quorum.election.timeout.ms
	ElectionBackoffMax time.Duration // controller.quorum.election.backoff.max.ms
	FetchTimeout       time.Duration // controller.quorum.fetch.timeout.ms
	RequestTimeout     time.Duration // controller.quorum.request.timeout.ms
	RetryBackoff       time.Duration // controller.quorum.retry.backoff.ms

	FetchMaxBytes         int32 // controller.quorum.fetch.max.bytes; 0 adapts to the link
	FetchSnapshotMaxBytes int32 // controller.quorum.fetch.snapshot.max.bytes; likewise

	SegmentBytes     int64         // metadata.log.segment.bytes
	SegmentTime      time.Duration // metadata.log.segment.ms
	SnapshotBytes    int64         // metadata.log.max.record.bytes.between.snapshots
	SnapshotInterval time.Duration // metadata.log.max.snapshot.interval.ms; negative for no limit
	RetentionBytes   int64         // metadata.max.retention.bytes; negative for no limit
	Retention        time.Duration // metadata.max.retention.ms; negative for no limit

	// KeepSnapshots, if positive, replaces retention by size and age: the log is trimmed to that many
	// snapshots.
	KeepSnapshots int
	// CommitNoticeDelay is how long the leader may keep a fetch parked when it has only a higher high
	// watermark to report. If it is zero, the leader answers at once.
	CommitNoticeDelay time.Duration
	// LikelyLeader, if it has an endpoint, gets the first Fetch of a node that knows no leader.
	LikelyLeader kraft.Voter
	// MaxFetches bounds the Fetch requests that a pipeline has in flight. Below 2, the node runs no pipeline.
	// The default is 4 on a controller, and otherwise 1.
	MaxFetches int

	QueueSize int // The most submitted functions and requests that may wait. The default is 4096.

	Reserve *reserve.Reserve  // Space that is released for the log when the disk is full. It may be nil.
	FS      vfs.FS            // The default is the operating system's file system.
	Network transport.Network // The default is the operating system's network.
	Logger  *slog.Logger
	Metrics *Metrics // If it is nil, nothing is counted.
}

// subject returns the word that messages put before "log", "snapshot" and "quorum".
func subject(library bool) string {
	if library {
		return "Raft"
	}
	return "metadata"
}

func (c *Config) subject() string { return subject(c.Library) }

func (c *Config) setDefaults() {
	duration := func(d *time.Duration, def time.Duration) {
		if *d == 0 {
			*d = def
		}
	}
	duration(&c.ElectionTimeout, time.Second)
	duration(&c.ElectionBackoffMax, time.Second)
	duration(&c.FetchTimeout, 2*time.Second)
	duration(&c.RequestTimeout, 2*time.Second)
	duration(&c.RetryBackoff, 20*time.Millisecond)
	duration(&c.SegmentTime, 7*24*time.Hour)
	duration(&c.SnapshotInterval, time.Hour)
	duration(&c.Retention, 7*24*time.Hour)
	c.SegmentBytes = cmp.Or(c.SegmentBytes, 1<<30)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, 20<<20)
	c.RetentionBytes = cmp.Or(c.RetentionBytes, 100<<20)
	c.QueueSize = cmp.Or(c.QueueSize, 4096)
	if c.Controller { // Brokers are many, and no commit waits for them.
		c.MaxFetches = cmp.Or(c.MaxFetches, 4)
	}
	c.FS = cmp.Or(c.FS, vfs.OS())
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
}
