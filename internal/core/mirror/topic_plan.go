package mirror

import (
	"maps"

	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/tags"
)

// The causes that a mirror finds without reading the source's records.
const (
	CauseDeleted Cause = "source-deleted"      // the source no longer shows the topic
	CauseRefused Cause = "destination-refuses" // it does not take the topic, or one of its batches
)

// Reversible reports whether a stop ends when the source shows the same topic again. A withdrawn ACL looks
// like a deletion, and an address can lead to another cluster for a while.
func (c Cause) Reversible() bool { return c == CauseDeleted || c == CauseOtherCluster }

// Refutes reports whether a stop ends, now that PlanTopic has returned FollowTopic. Only the topic's old id
// refutes its recreation. The address had then led to another cluster with the same cluster id, as container
// images have by default.
func (f TopicFacts) Refutes(c Cause) bool {
	hasOldID := f.Source.ID != (TopicID{}) && f.Source.ID == f.Setting.Source.TopicID
	return c.Reversible() || c == CauseRecreated && hasOldID
}

// absencesUntilDeleted is how often in a row a topic must be missing. One broker's metadata can lag.
const absencesUntilDeleted = 3

// BelongsToCluster reports whether a topic holds a cluster's own state, which means nothing in another.
func BelongsToCluster(topic string) bool {
	switch topic {
	case "__consumer_offsets", "__transaction_state", "__share_group_state", "__remote_log_metadata",
		"__cluster_metadata", mirrorlog.Topic, mirrorlog.PrivateTopic:
		return true
	}
	return false
}

// TopicFacts is what both clusters say about one topic name.
type TopicFacts struct {
	Cluster      string // the source's id when the mirror started
	FoundCluster string // the id of the cluster that answers at its address now
	Source       *Topic // nil if that cluster does not show the topic
	Absences     int    // how often in a row it has not

	SourceSetting tags.MirrorSetting // of the source's topic, which may itself be a mirror

	CopyID   TopicID            // of the destination's topic; zero if there is none
	Setting  tags.MirrorSetting // of that topic
	Promoted bool               // its promotion has been decided
}

// TopicAction is what a mirror does about a topic.
type TopicAction int8

// The actions. HaltTopic and RefuseTopic come with a Stop.
const (
	IgnoreTopic   TopicAction = iota // It is no concern of this mirror.
	CreateTopic                      // Create the copy, or adopt an empty topic.
	FollowTopic                      // Copy records, partitions and settings.
	AwaitTopic                       // The source may have deleted it; look again.
	HaltTopic                        // Stop its partitions durably.
	RefuseTopic                      // Report it, but record nothing: it may belong to another mirror.
	LeaveSealed                      // Its promotion is under way.
	LeavePromoted                    // It belongs to the destination's clients.
)

// PlanTopic decides what a mirror does about a topic.
func PlanTopic(f TopicFacts) (TopicAction, *Stop) {
	origin, state := f.Setting.Source, f.Setting.State
	onSource := f.Source != nil && f.FoundCluster == f.Cluster
	ours := state != tags.NoMirror && state != tags.MirrorInvalid && !origin.Restore &&
		origin.Cluster == f.Cluster
	switch {
	case state == tags.NoMirror && f.Promoted:
		return LeavePromoted, nil
	case !ours && !onSource:
		return IgnoreTopic, nil
	case onSource && f.CopyID != (TopicID{}) && f.CopyID == f.Source.ID:
		return RefuseTopic, Stopf(CauseRefused, "the source and the destination hold the very same topic")
	case f.CopyID != (TopicID{}) && f.CopyID == f.SourceSetting.Source.TopicID:
		return RefuseTopic, Stopf(CauseRefused, "the source's topic is a copy of the destination's, so the two addresses seem swapped")
	case state == tags.NoMirror || ours && onSource && state == tags.MirrorAdopting:
		return CreateTopic, nil
	case state == tags.MirrorInvalid:
		return RefuseTopic, Stopf(CauseRefused, "this release does not understand the topic's setting %s", tags.MirrorKey)
	case !ours:
		return RefuseTopic, Stopf(CauseOtherCluster, "the destination's topic is a copy of %s, but the source is the cluster %s",
			origin, f.Cluster)
	case state == tags.MirrorSealed || f.Promoted:
		return LeaveSealed, nil
	}
	found := Identity{Cluster: f.FoundCluster}
	if f.Source != nil {
		found.Topic = f.Source.ID
	}
	stop := Identity{Cluster: origin.Cluster, Topic: origin.TopicID}.Check(found)
	switch {
	case stop != nil:
		return HaltTopic, stop
	case f.Source != nil:
		return FollowTopic, nil
	case f.Absences < absencesUntilDeleted:
		return AwaitTopic, nil
	}
	return HaltTopic, Stopf(CauseDeleted, "the topic was deleted on the source, or the user may no longer describe it")
}

// SettingsOfCopy returns the settings that a copy gets. If the source's are unknown, a new copy deletes
// nothing, and for an existing one the result is nil: it keeps what it has.
func SettingsOfCopy(topic string, s Settings, isNew bool) map[string]string {
	switch {
	case s.Known:
		all := map[string]string{}
		maps.Copy(all, s.Inherited)
		maps.Copy(all, s.Overrides)
		return all
	case !isNew:
		return nil
	case topic == "_schemas": // Every registry requires this policy.
		return map[string]string{"cleanup.policy": "compact"}
	}
	return map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}
}

// ReplicasOfCopy returns the replication factor of a new copy, or 0 for the destination's default. A single
// replica is not taken over: small clusters, and services that keep their logs in an object store, report it.
func ReplicasOfCopy(requested, source int16) int16 {
	if requested == 0 && source > 1 {
		return source
	}
	return requested
}

// ResumePosition returns the furthest of the known positions that a copy still reaches. If the destination
// has lost records below all of them, that is the zero Position, and so the whole copy is compared again.
func ResumePosition(copyEnd int64, known ...Position) (best Position) {
	for _, p := range known {
		further := p.Offset > best.Offset || p.Offset == best.Offset && p.CaughtUpMs > best.CaughtUpMs
		if further && p.Offset <= copyEnd {
			best = p
		}
	}
	return best
}

// CopiedOffset is a group's committed offset on the destination.
type CopiedOffset struct {
	Offset   int64
	Metadata string
	HasEpoch bool // It has a leader epoch, which a mirror never commits.
}

// IsConsumers reports whether a consumer on the destination has committed the offset. recorded is the highest
// that a mirror may have left there, or NoOffset. Membership proves nothing: Flink never joins its group, and
// after a failback every group has had members.
func (c CopiedOffset) IsConsumers(recorded int64) bool { return c.HasEpoch || c.Offset > recorded }

// Replaces reports whether the source's offset takes the place of the destination's. It does so even after a
// rewind, unless a consumer has moved to the destination early and has read further there.
func (o GroupOffset) Replaces(current CopiedOffset, recorded int64) bool {
	if current.IsConsumers(recorded) {
		return o.Offset > current.Offset
	}
	return o.Offset != current.Offset || o.Metadata != current.Metadata
}
