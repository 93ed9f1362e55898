package config

import (
	"slices"

	"github.com/kalda/kalda/internal/format/tags"
)

// brokersTopics are written by the brokers themselves, which would stop working if one were read-only.
var brokersTopics = []string{
	"__consumer_offsets", "__transaction_state", "__share_group_state", "__remote_log_metadata",
}

// validateMirror checks a new value of a topic's mirror setting.
func (s *Server) validateMirror(topic string, changed []string, after map[string]string) *Refusal {
	switch state := tags.ParseMirror(after[tags.MirrorKey]).State; {
	case !slices.Contains(changed, tags.MirrorKey):
		return nil
	case s.zooKeeper:
		return &Refusal{invalidConfig, "A topic cannot be a mirror in ZooKeeper mode. Migrate the cluster to KRaft first."}
	case slices.Contains(brokersTopics, topic):
		return &Refusal{invalidConfig, "The internal topic " + topic + " cannot be a mirror."}
	case state == tags.NoMirror || state == tags.MirrorInvalid:
		return &Refusal{invalidConfig, "Invalid value for " + tags.MirrorKey + ". Leave this key to 'kalda mirror' and 'kalda restore'."}
	}
	return nil
}
