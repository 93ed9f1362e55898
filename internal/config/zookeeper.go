package config

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/format/znode"
)

// ZooKeeper holds the derived settings of a broker in ZooKeeper mode.
type ZooKeeper struct {
	// ProtocolVersion is inter.broker.protocol.version without its dot: 28, or 30 to 39.
	ProtocolVersion int
	// ControlListener is the listener on which the controller and the brokers reach each other.
	ControlListener string
}

// zooKeeperTopicTable returns topicKeys, with the rows of zooKeeperTopicKeys added or in place of their
// namesakes.
var zooKeeperTopicTable = sync.OnceValue(func() []Key { return overlay(topicKeys, zooKeeperTopicKeys) })

func overlay(base, changes []Key) []Key {
	all := slices.Concat(changes, base)
	slices.SortStableFunc(all, func(a, b Key) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(all, func(a, b Key) bool { return a.Name == b.Name })
}

// zooKeeperIgnoredMessage is the message for a KRaft configuration that also sets zookeeper.connect, as older
// guides suggest.
const zooKeeperIgnoredMessage = "zookeeper.connect has no effect, because process.roles selects KRaft. " +
	"For ZooKeeper mode, remove process.roles, the controller.* keys and the controller's listener, or start from config/zookeeper/server.properties"

func isZooKeeperMode(values map[string]string) bool {
	_, connect := values["zookeeper.connect"]
	return connect && strings.TrimSpace(values["process.roles"]) == ""
}

// Key is BrokerKey for this scope's mode.
func (s Scope) Key(name string) *Key { return cmp.Or(s.kafka3Key(name), BrokerKey(name)) }

func (s Scope) unprefixedKey(name string) *Key {
	return cmp.Or(s.kafka3Key(name), unprefixedBrokerKey(name))
}

func (s Scope) topicTable() []Key {
	if s.hasKafka3Topics() {
		return zooKeeperTopicTable()
	}
	return topicKeys
}

// WithNodeID returns the configuration of a broker whose id was generated or read from its directories.
func (s *Server) WithNodeID(id int32) *Server {
	c := *s
	c.NodeID, c.values = id, maps.Clone(s.values)
	c.values["broker.id"], c.values["node.id"] = fmt.Sprint(id), fmt.Sprint(id)
	return &c
}

// ZooKeeperSettings returns the zookeeper.* keys that are set, passwords included.
func (s *Server) ZooKeeperSettings() map[string]string {
	settings := map[string]string{}
	for key, value := range s.values {
		// Apache Kafka ignores this ZooKeeper spelling of the key in server.properties, and still verifies hosts.
		if strings.HasPrefix(key, "zookeeper.") && key != "zookeeper.ssl.hostnameVerification" {
			settings[key] = schema.Trim(value)
		}
	}
	return settings
}

// PasswordEncoder returns the password.encoder.* settings of a broker in ZooKeeper mode.
func (s *Server) PasswordEncoder() znode.PasswordEncoder {
	return znode.PasswordEncoder{
		Secret: s.String(setting.PasswordEncoderSecret), OldSecret: s.String(setting.PasswordEncoderOldSecret),
		KeyFactory: s.String(setting.PasswordEncoderKeyFactoryAlgorithm),
		Cipher:     s.String(setting.PasswordEncoderCipherAlgorithm),
		KeyLength:  s.Int(setting.PasswordEncoderKeyLength), Iterations: s.Int(setting.PasswordEncoderIterations),
	}
}

// metadataSteps returns the first steps of derive, which differ between KRaft and ZooKeeper mode.
func (l *loader) metadataSteps() []func() {
	if l.zooKeeper {
		return []func(){l.deriveZooKeeperMode, l.deriveBrokerID, l.deriveProtocolVersion, l.translateLegacyKeys}
	}
	return []func(){l.deriveRoles, l.deriveQuorum}
}

func (l *loader) deriveZooKeeperMode() {
	l.Broker, l.ZooKeeper = true, new(ZooKeeper)
	if servers, _, _ := strings.Cut(l.String(setting.ZooKeeperConnect), "/"); strings.Trim(servers, ", ") == "" {
		l.fail("zookeeper.connect", "host:port[,host:port...][/chroot] is expected")
	} else if strings.ContainsAny(servers, `"'#`) {
		l.fail("zookeeper.connect", "quotes and comments would be part of the address; remove them")
	}
	if l.Bool(setting.KaldaBalancerEnable) {
		l.fail("kalda.balancer.enable", "the balancer does not run in ZooKeeper mode; use `kalda balance`")
	}
	if l.Bool(setting.ZooKeeperMetadataMigrationEnable) {
		l.fail("zookeeper.metadata.migration.enable",
			"online migration is not supported; stop the cluster and run `kalda migrate`")
	} else if len(l.List(setting.ControllerListenerNames)) > 0 {
		l.fail("controller.listener.names", "must be empty in ZooKeeper mode; for KRaft, set process.roles")
	}
}

func (l *loader) deriveBrokerID() {
	id, alias, limit := l.Int(setting.BrokerID), l.Int(setting.NodeID), l.Int(setting.ReservedBrokerMaxID)
	if id == -1 {
		id = alias
	}
	switch generate := l.Bool(setting.BrokerIDGenerationEnable); {
	case alias != -1 && alias != id:
		l.fail("broker.id", "`node.id` and `broker.id` must be set to the same value.")
	case generate && (id < -1 || id > limit):
		l.fail("broker.id", fmt.Sprintf("must be between -1 and reserved.broker.max.id=%d", limit))
	case !generate && id < 0:
		l.fail("broker.id", "must be 0 or more, because broker.id.generation.enable is false")
	}
	l.NodeID = int32(id)
}

func (l *loader) deriveProtocolVersion() {
	key := setting.InterBrokerProtocolVersion
	supportedProtocol := regexp.MustCompile(`^(2\.8|3\.[0-9])(-IV[0-9]|(\.[0-9]+)*)$`)
	version := l.String(key)
	if !supportedProtocol.MatchString(version) || version == "2.8-IV0" { // 2.8-IV1 sends topic ids.
		l.fail(key.Name(), "only versions 2.8 to 3.9 are supported, except 2.8-IV0; raise an older version on the Apache Kafka brokers first")
		return
	}
	l.ZooKeeper.ProtocolVersion, _ = strconv.Atoi(version[:1] + version[2:3])
}

// translateLegacyKeys translates the keys that Kafka 2.8 still reads when their successors are not set.
func (l *loader) translateLegacyKeys() {
	endpoint := func(host string, port int) string {
		return "PLAINTEXT://" + net.JoinHostPort(schema.NormalizeHost(host), strconv.Itoa(port))
	}
	host, port := l.String(setting.HostName), l.Int(setting.Port)
	for key, legacy := range map[setting.Any]struct {
		set   bool
		value string
	}{
		setting.Listeners: {l.IsSet(setting.HostName) || l.IsSet(setting.Port), endpoint(host, port)},
		setting.AdvertisedListeners: {
			l.IsSet(setting.AdvertisedHostName) || l.IsSet(setting.AdvertisedPort),
			endpoint(cmp.Or(l.String(setting.AdvertisedHostName), host), cmp.Or(l.Int(setting.AdvertisedPort), port)),
		},
		setting.DelegationTokenSecretKey: {
			l.IsSet(setting.DelegationTokenMasterKey), l.String(setting.DelegationTokenMasterKey),
		},
	} {
		if legacy.set && !l.IsSet(key) {
			l.values[key.Name()] = legacy.value
		}
	}
}

func (l *loader) deriveControlListener() {
	if !l.zooKeeper {
		return
	}
	key := setting.ControlPlaneListenerName
	name := strings.ToUpper(l.String(key))
	l.ZooKeeper.ControlListener = cmp.Or(name, l.InterBrokerListener)
	if name != "" && !slices.ContainsFunc(l.Advertised, func(e Listener) bool { return e.Name == name }) {
		l.fail(key.Name(), "must be one of the advertised listeners: "+joinListenerNames(l.Advertised))
	}
}

// applyTimestampDifference applies message.timestamp.difference.max.ms to each direction whose own, newer key
// is not set (KIP-937).
func (c *TopicConfig) applyTimestampDifference(ms int64) {
	for _, bound := range []*int64{&c.TimestampBeforeMaxMs, &c.TimestampAfterMaxMs} {
		if *bound == math.MaxInt64 {
			*bound = ms
		}
	}
}
