package mirror

import (
	"encoding/base64"
	"fmt"

	"github.com/kalda/kalda/internal/format/ident"
)

// TopicID is the id of a topic. It is zero if the cluster has no topic ids.
type TopicID [16]byte

// String returns the id as Kafka's tools print it.
func (id TopicID) String() string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// Topic describes a topic of the source.
type Topic struct {
	Name              string
	ID                TopicID
	Partitions        int32
	ReplicationFactor int16
	Internal          bool // the brokers' own, such as __consumer_offsets
}

// Settings are the settings of a topic of the source.
type Settings struct {
	// Known is false if the source refuses to describe them. A copy must then delete nothing.
	Known bool
	// Overrides are set on the topic itself.
	Overrides map[string]string
	// Inherited come from the brokers' defaults. They are only those that decide what is kept or accepted.
	Inherited map[string]string
}

// Get returns the effective value of a setting, or "".
func (s Settings) Get(key string) string {
	if value, ok := s.Overrides[key]; ok {
		return value
	}
	return s.Inherited[key]
}

// Offsets are the bounds of a partition's log, as a consumer sees them.
type Offsets struct {
	LogStart      int64
	LastStable    int64
	HighWatermark int64
}

// Position says how far a partition has been copied. A checkpoint stores all of it. The zero value begins a
// first copy, at the source's log start.
type Position struct {
	// Offset is the next offset to copy.
	Offset int64 `json:"offset"`
	// Last identifies the last batch that was copied. It is zero if there is none.
	Last BatchID `json:"last,omitzero"`
	// CaughtUpMs is a time, in Unix milliseconds, at which the source's high watermark was at most Offset. Until
	// a first copy has caught up, it is the time of its start.
	CaughtUpMs int64 `json:"caughtUpMs,omitzero"`
	// Unverified is the end of the last gap that may have held a tombstone or a marker, until an Audit; or 0.
	Unverified int64 `json:"unverified,omitzero"`
}

// BatchID identifies a batch as the source holds it.
type BatchID struct {
	End         int64  `json:"end"`         // its last offset plus one
	LeaderEpoch int32  `json:"leaderEpoch"` // the source's, or -1
	Records     int32  `json:"records"`
	HeaderSum   uint32 `json:"headerSum"`  // a checksum of the fields that compaction keeps
	ContentSum  uint32 `json:"contentSum"` // the batch's own checksum, or 0 if compaction has rewritten it
}

// Group is a consumer group with its committed offsets.
type Group struct {
	Name    string
	State   string // as Kafka names it, such as Empty or Stable
	Offsets []GroupOffset
}

// Active reports whether the group may have members.
func (g Group) Active() bool { return g.State != "Empty" && g.State != "Dead" }

// NoOffset is the offset of a group that has no position. Committing it removes a position, with the
// permission and the checks of any commit.
const NoOffset = -1

// GroupOffset is a group's committed offset in one partition.
type GroupOffset struct {
	Partition ident.TopicPartition
	Offset    int64
	Metadata  string
}

// Cause is the reason why a partition has stopped. Checkpoints and metrics hold its text.
type Cause string

// The causes that lie in the source.
const (
	CauseTruncated    Cause = "source-truncated" // it has lost records that were copied
	CauseRecreated    Cause = "source-recreated" // the topic has another id
	CauseOtherCluster Cause = "other-cluster"    // the cluster has another id
	CauseExpired      Cause = "source-expired"   // records were deleted before they were copied
	CauseCompacted    Cause = "source-compacted" // a tombstone or a marker may have been missed
	CauseCorrupt      Cause = "source-corrupt"   // a batch is damaged
	CauseDiffers      Cause = "copy-differs"     // the copy holds other records than the source
)

// Acceptable reports whether the copy can go on if the operator accepts a gap.
func (c Cause) Acceptable() bool { return c == CauseExpired || c == CauseCompacted }

// Stop says why a partition is no longer copied.
type Stop struct {
	Cause   Cause
	Message string // for the operator; it does not name the partition
	CopyEnd int64  // for an Acceptable cause, the end of the copy when the gap was found
}

// PassedBy reports whether s is a stop at a gap, and the copy has grown since. That ends the stop, because
// whoever appended either had read the records in time, or has accepted the gap.
func (s *Stop) PassedBy(copyEnd int64) bool {
	return s != nil && s.Cause.Acceptable() && copyEnd > s.CopyEnd
}

// Stopf returns a Stop with a formatted message.
func Stopf(cause Cause, format string, args ...any) *Stop {
	return &Stop{Cause: cause, Message: fmt.Sprintf(format, args...)}
}

// Error returns the message.
func (s *Stop) Error() string { return s.Message }
