package config

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config/schema"
)

// Kafka 4.0 removed some topic keys, narrowed the ranges of others, and began to refuse timestamps that are
// over an hour ahead. Applications depend on the earlier rules, which the tables of ZooKeeper mode have. So
// those tables also apply to the topics of a KRaft cluster until its metadata.version is raised to 4.0.

// ForTopics returns the configuration by which the topics of a cluster are validated and resolved.
func (s *Server) ForTopics(dyn Dynamic) *Server {
	if !dyn.Kafka3 || s.hasKafka3Topics() {
		return s
	}
	c := *s
	c.kafka3Topics = true
	return &c
}

func (s Scope) hasKafka3Topics() bool { return s.zooKeeper || s.kafka3Topics }

// kafka3TopicDefaults lists the rows of zooKeeperKeys from which topics inherit.
var kafka3TopicDefaults = []string{
	keyBrokerDownConversion, "log.message.format.version", "log.message.timestamp.after.max.ms",
	keyBrokerTimestampDifference, "log.segment.bytes",
}

const keyBrokerTimestampDifference = "log.message.timestamp.difference.max.ms"

// kafka3Key returns the row of zooKeeperKeys that applies in this scope, or nil.
func (s Scope) kafka3Key(name string) *Key {
	if s.zooKeeper {
		return schema.Find(zooKeeperKeys, name)
	}
	if !s.kafka3Topics || !slices.Contains(kafka3TopicDefaults, name) {
		return nil
	}
	k := schema.Find(zooKeeperKeys, name)
	if value, set := s.values[name]; set && k.Check(value) != nil {
		return nil // KRaft mode loads a file without checking the removed keys.
	}
	return k
}

// raiseToMinimum returns a stored value, or k's minimum if only releases before Kafka 4.0 allowed it.
// The default would mean the opposite: no syncs for flush.messages=0, and 1 GiB for a tiny segment.
func raiseToMinimum(k *Key, value string) string {
	if k == nil || k.Check(value) == nil {
		return value
	}
	earlier := cmp.Or(schema.Find(zooKeeperTopicKeys, k.Name), schema.Find(zooKeeperKeys, k.Name))
	minimum, hasOnlyMinimum := strings.CutSuffix(k.Valid, "..")
	if earlier != nil && hasOnlyMinimum && earlier.Check(value) == nil {
		return minimum
	}
	return value
}
