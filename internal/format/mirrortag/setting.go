// Package mirrortag defines the topic setting that makes a topic a mirror, and the tagged fields of the
// conditional append, through which mirrors and the schema registry write. docs/dev/conditional-append.md
// describes both.
package mirrortag

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
)

// Key is the name of the topic setting. Its value is STATE:KIND:TOPIC:TOPIC_ID:CLUSTER_ID. The cluster's id
// comes last, because it may contain any character.
const Key = "kalda.mirror"

// ProducerIDShift is added to the producer id of each copied batch. A controller allocates only lower ids.
const ProducerIDShift = 1 << 48

// State says which writes a topic takes. Every state but None refuses ordinary writes.
type State uint8

// The states. Their numbers are part of the protocol.
const (
	None      State = iota // an ordinary topic
	Adopting               // takes nothing, while a tool checks that an existing topic is empty
	Mirroring              // takes the source's batches
	Sealed                 // takes only the markers that abort the source's open transactions
	Invalid                // takes nothing, because this release does not understand the value
)

var stateNames = []string{"none", "adopting", "mirroring", "sealed", "invalid"}

// String returns the state as the setting spells it.
func (s State) String() string { return stateNames[min(s, Invalid)] }

// Source identifies the topic that is copied.
type Source struct {
	Restore        bool // The batches come from a backup of it.
	Cluster, Topic string
	TopicID        [16]byte // zero if the cluster has no topic ids
}

// String describes the source for a message.
func (s Source) String() string {
	text := fmt.Sprintf("topic %s (id %s) of cluster %s", s.Topic, s.encodedID(), s.Cluster)
	if s.Restore {
		return "a backup of " + text
	}
	return text
}

func (s Source) encodedID() string { return base64.RawURLEncoding.EncodeToString(s.TopicID[:]) }

// Setting is the parsed value of Key.
type Setting struct {
	State  State
	Source Source
}

// String returns the value of Key, or "" for an ordinary topic.
func (s Setting) String() string {
	if s.State == None {
		return ""
	}
	kind := "mirror"
	if s.Source.Restore {
		kind = "restore"
	}
	fields := []string{s.State.String(), kind, s.Source.Topic, s.Source.encodedID(), s.Source.Cluster}
	return strings.Join(fields, ":")
}

// Parse is the inverse of Setting.String. Any other value has the state Invalid.
func Parse(value string) Setting {
	if value == "" {
		return Setting{}
	}
	fields := strings.SplitN(value, ":", 5)
	state := slices.Index(stateNames[:Invalid], fields[0])
	if len(fields) != 5 || state < 0 {
		return Setting{State: Invalid}
	}
	s := Setting{State(state), Source{Restore: fields[1] == "restore", Topic: fields[2], Cluster: fields[4]}}
	id, err := base64.RawURLEncoding.DecodeString(fields[3])
	copy(s.Source.TopicID[:], id)
	if err != nil || s.String() != value {
		return Setting{State: Invalid}
	}
	return s
}

// Explain tells a client why a topic with this setting refuses its write, and how to end that.
func (s Setting) Explain(topic string) string {
	switch {
	case s.State == None:
		return fmt.Sprintf("Topic %s is not a mirror.", topic)
	case s.State == Invalid:
		return fmt.Sprintf("Topic %s is read-only, because this release does not understand its setting %s. Upgrade the broker, or delete the setting.", topic, Key)
	case s.Source.Restore:
		return fmt.Sprintf("Topic %s is read-only while it is restored from %s. If 'kalda restore' was interrupted, run it again.", topic, s.Source)
	case s.State == Adopting:
		return fmt.Sprintf("Topic %s is read-only, because it is becoming a mirror of %s. If 'kalda mirror' was interrupted, run it again, or delete the setting %s.", topic, s.Source, Key)
	}
	return fmt.Sprintf("Topic %s is a read-only mirror of %s. To make it writable, run 'kalda mirror promote', or 'kalda mirror failover' if the source is gone.", topic, s.Source)
}
