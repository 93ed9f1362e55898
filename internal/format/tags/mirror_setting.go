package tags

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
)

// MirrorKey is the name of the topic setting. Its value is STATE:KIND:TOPIC:TOPIC_ID:CLUSTER_ID. The
// cluster's id comes last, because it may contain any character.
const MirrorKey = "kalda.mirror"

// ProducerIDShift is added to the producer id of each copied batch. A controller allocates only lower ids.
const ProducerIDShift = 1 << 48

// MirrorState says which writes a topic takes. Every state but NoMirror refuses ordinary writes.
type MirrorState uint8

// The states. Their numbers are part of the protocol.
const (
	NoMirror       MirrorState = iota // an ordinary topic
	MirrorAdopting                    // takes nothing, while a tool checks that an existing topic is empty
	Mirroring                         // takes the source's batches
	MirrorSealed                      // takes only the markers that abort the source's open transactions
	MirrorInvalid                     // takes nothing, because this release does not understand the value
)

var stateNames = []string{"none", "adopting", "mirroring", "sealed", "invalid"}

// String returns the state as the setting spells it.
func (s MirrorState) String() string { return stateNames[min(s, MirrorInvalid)] }

// MirrorSource identifies the topic that is copied.
type MirrorSource struct {
	Restore        bool // The batches come from a backup of it.
	Cluster, Topic string
	TopicID        [16]byte // zero if the cluster has no topic ids
}

// String describes the source for a message.
func (s MirrorSource) String() string {
	text := fmt.Sprintf("topic %s (id %s) of cluster %s", s.Topic, s.encodedID(), s.Cluster)
	if s.Restore {
		return "a backup of " + text
	}
	return text
}

func (s MirrorSource) encodedID() string { return base64.RawURLEncoding.EncodeToString(s.TopicID[:]) }

// MirrorSetting is the parsed value of MirrorKey.
type MirrorSetting struct {
	State  MirrorState
	Source MirrorSource
}

// String returns the value of MirrorKey, or "" for an ordinary topic.
func (s MirrorSetting) String() string {
	if s.State == NoMirror {
		return ""
	}
	kind := "mirror"
	if s.Source.Restore {
		kind = "restore"
	}
	fields := []string{s.State.String(), kind, s.Source.Topic, s.Source.encodedID(), s.Source.Cluster}
	return strings.Join(fields, ":")
}

// ParseMirror is the inverse of MirrorSetting.String. Any other value has the state MirrorInvalid.
func ParseMirror(value string) MirrorSetting {
	if value == "" {
		return MirrorSetting{}
	}
	fields := strings.SplitN(value, ":", 5)
	state := slices.Index(stateNames[:MirrorInvalid], fields[0])
	if len(fields) != 5 || state < 0 {
		return MirrorSetting{State: MirrorInvalid}
	}
	source := MirrorSource{Restore: fields[1] == "restore", Topic: fields[2], Cluster: fields[4]}
	s := MirrorSetting{MirrorState(state), source}
	id, err := base64.RawURLEncoding.DecodeString(fields[3])
	copy(s.Source.TopicID[:], id)
	if err != nil || s.String() != value {
		return MirrorSetting{State: MirrorInvalid}
	}
	return s
}

// Explain tells a client why a topic with this setting refuses its write, and how to end that.
func (s MirrorSetting) Explain(topic string) string {
	switch {
	case s.State == NoMirror:
		return fmt.Sprintf("Topic %s is not a mirror.", topic)
	case s.State == MirrorInvalid:
		return fmt.Sprintf("Topic %s is read-only, because this release does not understand its setting %s. Upgrade the broker, or delete the setting.", topic, MirrorKey)
	case s.Source.Restore:
		return fmt.Sprintf("Topic %s is read-only while it is restored from %s. If 'kalda restore' was interrupted, run it again.", topic, s.Source)
	case s.State == MirrorAdopting:
		return fmt.Sprintf("Topic %s is read-only, because it is becoming a mirror of %s. If 'kalda mirror' was interrupted, run it again, or delete the setting %s.", topic, s.Source, MirrorKey)
	}
	return fmt.Sprintf("Topic %s is a read-only mirror of %s. To make it writable, run 'kalda mirror promote', or 'kalda mirror failover' if the source is gone.", topic, s.Source)
}
