// Package mirrorlog encodes the records of the compacted topic in which `kalda mirror` keeps what the copied
// logs cannot tell.
//
// A value begins with a version byte and the id of the destination's topic, so the records of a deleted topic
// do not apply to its successor. A later release may add fields at the end. It raises the version only if
// this release would misread the record.
package mirrorlog

import "time"

// Topic is the name of the topic, which is on the destination.
const Topic = "__kalda_mirror"

// PrivateTopic has the layout of Topic, and holds the items that the source shows only to some users. Access
// to it depends on ClusterAction alone. It exists once there is such an item.
const PrivateTopic = "__kalda_mirror_private"

// Replicas is the replication factor of both topics. A smaller cluster gives them one replica on each broker.
const Replicas = 3

// The partitions of Topic.
const (
	// StatusPartition holds a Status for each topic, whose key is the topic's name or an OmissionKey.
	StatusPartition = 0
	// CheckpointPartition holds the records that have a Key.
	CheckpointPartition = 1
	// Partitions is their number.
	Partitions = 2
)

// MaxHeartbeatInterval is the longest time for which a running mirror leaves a Status unwritten.
const MaxHeartbeatInterval = 30 * time.Second

// Encoding cuts texts and lists to these bounds.
const (
	maxTextBytes = 500
	maxEnds      = 20_000
)

// Status sums up a mirrored topic. It is also the mirror's heartbeat.
type Status struct {
	TopicID [16]byte
	Time    time.Time // when it was written, by the tool's clock
	// CaughtUp is a time at which the source had nothing that the running partitions lack. It is zero during the
	// first copy.
	CaughtUp time.Time
	Groups   time.Time // when the groups' positions were last copied
	Lag      int64     // in offsets, over all partitions
	Stopped  int32     // the number of stopped partitions
	Cause    string    // why the first of them has stopped
	Problem  string    // a fault that may pass, such as an unreachable source; or the Omission in words

	// Release 0.4.0 does not write the rest.
	Omission Omission
	Started  time.Time // of a mirror that keeps running; zero for a command that ends by itself
}

// Kind is the type of a record in CheckpointPartition.
type Kind int8

// The kinds. A stop has a key of its own, so that a second mirror's checkpoint cannot erase it.
const (
	KindCheckpoint Kind = iota + 1
	KindStop
	KindPromotion
	KindPosition
	KindItem // an item of a Scope, which keeps what a failover cannot ask the source for
)

// Key is the key of a record in CheckpointPartition.
type Key struct {
	Kind      Kind
	Topic     string
	Partition int32  // 0 for KindPromotion
	Group     string // only for KindPosition
}

// Checkpoint says that a partition's copy equals the source below Offset, and is committed.
type Checkpoint struct {
	TopicID    [16]byte
	Offset     int64
	Last       Batch
	CaughtUpMs int64 // when the copy last caught up, or else when it began
	FirstCopy  bool  // it has never caught up
	SourceEnd  int64 // the source's high watermark when it was last seen, or -1
	Unverified int64 // the end of the last gap that awaits an audit, or 0; absent before 0.5.0
}

// Batch identifies the last copied batch, as the source holds it.
type Batch struct {
	End         int64
	LeaderEpoch int32
	Records     int32
	HeaderSum   uint32
	ContentSum  uint32
}

// Stop says why a partition is no longer copied.
type Stop struct {
	TopicID [16]byte
	Cause   string
	Message string
	CopyEnd int64 // where a gap was found; 0 for other causes
}

// Position is the source's offset that was last copied for a group. It tells a position that the source has
// deleted from one that only the destination has. It rises before the commit and falls after it, so a higher
// offset on the destination is a consumer's.
type Position struct {
	TopicID [16]byte
	Offset  int64
}

// Promotion records the decision to make a topic writable, and what the topic lacked at that time.
type Promotion struct {
	TopicID  [16]byte
	Cluster  string // the source's id
	Time     time.Time
	Failover bool
	CaughtUp time.Time
	Groups   time.Time
	Aborted  int32  // open transactions, counted in each partition
	Ends     []Ends // by partition

	// Release 0.4.0 does not write the rest.
	SourceID [16]byte // of the source's topic
	Diverged bool     // The source may have held other records at the copied offsets.
}

// Ends are a partition's log ends on both sides. Source is -1 if it is unknown.
type Ends struct {
	Copy, Source int64
	// Unstable counts the copy's offsets from its first open transaction on. Release 0.4.0 does not write it.
	Unstable int64
}
