package health

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Settings holds a node's effective values of the keys that nodes should agree on. A key is absent if its
// value is unknown, or if the node's roles do not use it. Equal settings have equal text.
type Settings map[string]string

// Roles says what a Kafka node does. Both are set for a broker in ZooKeeper mode, which can become the
// controller.
type Roles struct{ Broker, Controller bool }

const (
	authorizerKey = "authorizer.class.name"
	superUsersKey = "super.users"
	heartbeatKey  = "broker.heartbeat.interval.ms"
	sessionKey    = "broker.session.timeout.ms"

	retentionKey        = "log.retention.ms"
	retentionMinutesKey = "log.retention.minutes"
	retentionHoursKey   = "log.retention.hours"
)

// These keys decide what is kept, accepted or allowed. Those that tune a machine may differ.
var (
	accessKeys = []string{authorizerKey, superUsersKey, "allow.everyone.if.no.acl.found"}
	brokerKeys = []string{
		retentionKey, "log.retention.bytes", "log.cleanup.policy", "log.cleaner.enable",
		"log.cleaner.delete.retention.ms", "log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms",
		"log.message.timestamp.type", "message.max.bytes", "compression.type", "min.insync.replicas",
		"replica.lag.time.max.ms", "auto.create.topics.enable", "num.partitions", "default.replication.factor",
		"offsets.retention.minutes", "offsets.topic.num.partitions", "offsets.topic.replication.factor",
		"transaction.state.log.num.partitions", "transaction.state.log.replication.factor",
		"transaction.state.log.min.isr", "transaction.max.timeout.ms", "transactional.id.expiration.ms",
		"producer.id.expiration.ms", "group.min.session.timeout.ms", "group.max.session.timeout.ms",
		"remote.log.storage.system.enable", heartbeatKey,
	}
	controllerKeys = []string{
		"unclean.leader.election.enable", "delete.topic.enable", "auto.leader.rebalance.enable", sessionKey,
	}
)

// SettingKeys returns the keys that NewSettings reads.
func SettingKeys() []string {
	synonyms := []string{retentionMinutesKey, retentionHoursKey}
	return slices.Concat(accessKeys, brokerKeys, controllerKeys, synonyms)
}

// NewSettings picks a node's Settings from its values, as DescribeConfigs gives them. Null values are absent.
func NewSettings(values map[string]string, roles Roles) Settings {
	s := Settings{}
	pick := func(keys []string) {
		for _, key := range keys {
			if value, ok := values[key]; ok {
				s[key] = sortedList(value, ",")
			}
		}
	}
	if roles.Broker {
		pick(brokerKeys)
		if ms, ok := retentionMs(values); ok {
			s[retentionKey] = fmt.Sprint(ms)
		}
	}
	if roles.Controller {
		pick(controllerKeys)
	}
	if values[authorizerKey] == "" {
		s[authorizerKey] = "unset"
		return s
	}
	pick(accessKeys)
	s[authorizerKey] = "set" // The class has a different name in each mode.
	if users, ok := values[superUsersKey]; ok {
		// Apache Kafka shows these names to no client.
		s[superUsersKey] = "list " + Checksum(sortedList(users, ";"))
	}
	return s
}

// Checksum stands for a value that is compared, but not shown.
func Checksum(value string) string {
	digest := sha256.Sum256([]byte(value))
	return fmt.Sprintf("%x", digest[:3])
}

// retentionMs returns the retention time, whichever of its three keys sets it. It is -1 without a limit.
func retentionMs(values map[string]string) (ms int64, ok bool) {
	units := []time.Duration{time.Millisecond, time.Minute, time.Hour}
	for i, key := range []string{retentionKey, retentionMinutesKey, retentionHoursKey} {
		if n, err := strconv.ParseInt(values[key], 10, 64); err == nil {
			return max(-1, n*units[i].Milliseconds()), true
		}
	}
	return 0, false
}

func sortedList(list, separator string) string {
	var items []string
	for item := range strings.SplitSeq(list, separator) {
		item = strings.TrimSpace(item)
		if item != "" {
			items = append(items, item)
		}
	}
	return strings.Join(sortedUnion(items, nil), separator)
}

// number returns a key's value, or 0 if it is absent.
func (s Settings) number(key string) int {
	n, _ := strconv.Atoi(s[key])
	return n
}
